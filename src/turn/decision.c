#include "turn/decision.h"

#include <sys/param.h>

#include "proto/health.h"

enum turn_verdict turn_decide(const struct turn_facts *facts) {
    const struct cluster_facts *cluster = &facts->cluster;

    if (facts->is_inhibited)
        return TURN_WAIT_INHIBITED;
    if (facts->is_starting)
        return TURN_WAIT_STARTING;
    if (facts->has_no_bus || cluster->is_outsider)
        return TURN_GO;
    /* Such a node sees neither members nor a leader, but the majority may need its vote. */
    if (cluster->is_in_repair && !cluster->knows_members)
        return TURN_WAIT_REPAIR;
    /* A cluster that shrinks during the wait is probably having a member replaced. */
    if (cluster->knows_members && cluster->meant_voters < TURN_VOTERS_MIN &&
        !facts->had_enough_voters)
        return TURN_GO;
    /* A restart may be what this node needs. But if it has lost its leader only during the wait, an
     * outage would restart all the nodes that a shared fault has held back. A silent node may be
     * serving its clients well, so its machine stays up. */
    if (!cluster->has_leader && !facts->had_leader && facts->running_ms >= TURN_PATIENCE_MS &&
        (cluster->answers || !facts->reboots))
        return TURN_GO;
    if (!cluster->has_leader)
        return cluster->answers ? TURN_WAIT_LEADER : TURN_WAIT_SILENT;
    if (!cluster->knows_members)
        return TURN_WAIT_MEMBERS;
    if (cluster->voters < TURN_VOTERS_MIN)
        return TURN_WAIT_VOTERS;
    /* The reserve of the quota admits the turn of a restart, but a reboot's has no lease. */
    if (!cluster->is_spare || (facts->reboots && cluster->is_at_quota))
        return TURN_WAIT_HEALTH;
    if (!facts->has_turn)
        return TURN_TAKE;
    return facts->turn_ms >= TURN_STEADY_MS ? TURN_GO : TURN_KEEP;
}

static unsigned count_meant_voters(Raftkv__V1__Member *const *members, size_t count) {
    unsigned voters = 0;

    for (size_t i = 0; i < count; i++)
        voters += members[i]->role == RAFTKV__V1__ROLE__ROLE_VOTER || members[i]->promoting;
    return voters;
}

struct cluster_facts cluster_facts_from(const Raftkv__V1__StatusResponse *status,
                                        const Raftkv__V1__MembersResponse *members) {
    const Raftkv__V1__MemberStatus *self = status->self;
    const Raftkv__V1__Health *health = status->health;
    struct cluster_facts facts = {.answers = true, .has_leader = self->leader[0]};
    struct health_of_voters voters;

    facts.is_in_repair =
        health_has_alarm(self, ALARM_REPAIRING) || health_has_alarm(self, ALARM_REPAIR_BLOCKED);
    facts.is_outsider = self->cluster_id == 0 && !facts.is_in_repair;
    if (!health || health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN || !members ||
        members->n_members == 0)
        return facts;
    voters = health_judge_voters(status);
    facts.knows_members = true;
    facts.voters = voters.count;
    facts.meant_voters = MAX(count_meant_voters(members->members, members->n_members),
                             count_meant_voters(self->latest_members, self->n_latest_members));
    facts.meant_voters = MAX(facts.meant_voters, facts.voters);
    facts.is_well = voters.self_is_sound && voters.self_is_linked;
    /* A cluster tolerates the most failures only while all voters are well. */
    facts.is_spare = health->state != RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE &&
                     (health->tolerated_failures == (voters.count - 1) / 2 ||
                      (voters.others_are_well && !voters.self_is_sound));
    /* At its quota, a cluster counts as unavailable although its voters may be well. */
    for (size_t i = 0; i < status->n_members; i++)
        facts.is_at_quota |= health_has_alarm(status->members[i], ALARM_QUOTA_REACHED);
    facts.is_spare |= facts.is_at_quota && voters.others_are_well && voters.self_is_linked;
    return facts;
}
