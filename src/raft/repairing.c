/*
 * Raft's part in a repair (docs/internals/repair.md).
 *
 * A member that has lost its log is replaced by its successor in one entry, so no leader can fail
 * between a removal and an addition. The successor has no vote yet: for the quorum, this is the
 * removal of one server.
 *
 * A member that has lost only its state still votes, based on its log. It neither runs for election
 * nor accepts entries until it has installed a snapshot. Before its repair is granted, it may run
 * with IMPAIRMENT_LOG_ONLY: it then accepts entries, and becomes the leader only to pass them on.
 *
 * The leader normally removes a new member that stays silent before its promotion, but it never
 * removes the successor of a damaged member. So that a silent successor does not block other
 * membership changes and repairs, the leader stops waiting for it after 10 seconds, and treats it
 * as a voter that is down.
 *
 * A member that loses its disk also loses its count of repairs. So the configuration entry that
 * adds a successor records the count, and the time of the last repair. That time comes from the
 * repaired machine's clock and is compared only with that clock, so the leaders' clocks do not
 * matter.
 */
#include <string.h>

#include "raft/member_internal.h"

bool member_is_answering(const struct member *member, uint64_t id) {
    return follower_answers(member, id);
}

unsigned member_impairments_of(const struct member *member, uint64_t id) {
    return withdrawal_condition(member, id).impairments;
}

/* ---- a lost log ---- */

static void replace(struct member *member, const struct identity *there,
                    const struct failure *unreached) {
    const struct change *change = member->change;
    const struct server *old = configuration_find_name(&member->committed, change->name);
    struct configuration configuration = member->committed;
    struct server successor;
    struct failure failure;

    if (unreached || there->member_id != change->member_id ||
        configuration.index != change->expected_index ||
        configuration_find(&configuration, change->member_id)) {
        failure_set(&failure, ERROR_UNAVAILABLE, "The leader does not find this node at %s.",
                    change->peer_address);
        membership_fail(member, &failure);
        return;
    }
    successor = *old;
    successor.id = change->member_id;
    successor.repairs = change->repairs;
    /* Give the successor the old member's public id, because the programs that manage etcd track
     * members by id. Skip this if the change has no count of repairs: some member may then be too
     * old to read the field. */
    if (change->repairs.count != 0)
        successor.reservation_id = server_public_id(old);
    successor.role = MEMBER_STANDBY;
    successor.promoting = server_is_to_vote(old);
    configuration.servers[old - member->committed.servers] = successor;
    membership_commit(member, &configuration);
}

void repairing_start_replacement(struct member *member) {
    membership_identify(member, member->change->peer_address, IDENTIFY_TIMEOUT_MS, replace);
}

/* Works around hazard L4 (docs/internals/libraries.md): rebuilds libraft's progress array when a
 * change replaces a member. */
void repairing_reset_progress(struct member *member, const struct configuration *configuration) {
    uint64_t unused = 1;

    if (!member->change || member->change->kind != CHANGE_REPLACE ||
        member->raft.configuration.n != configuration->count)
        return;
    while (member_newest_server(member, unused) || configuration_find(configuration, unused))
        unused++;
    check(libraft_rebuild_progress(&member->raft, unused) == 0);
}

/* ---- a lost state ---- */

bool repairing_lacks_state(const struct member *member, uint64_t id) {
    return member_impairments_of(member, id) & IMPAIRMENT_NO_STATE;
}

bool repairing_needs_state(const struct member *member, uint64_t id, uint64_t match) {
    const struct sender *sender = member_sender(member, id);

    return repairing_lacks_state(member, id) || (sender && match < sender->unreadable);
}

bool member_awaits_newer_state(const struct member *member) {
    return repairing_lacks_state(member, member->id) && !member_has_staged(member) &&
           libraft_followed_leader(&member->raft) != 0 &&
           member->leader_log.commit_index <= member->entries.last_index;
}

bool repairing_has_passed_log_on(const struct member *member) {
    const struct raft_configuration *newest = &member->raft.configuration;

    for (unsigned i = 0; i < newest->n; i++) {
        uint64_t id = newest->servers[i].id;

        if (newest->servers[i].role == RAFT_VOTER && follower_answers(member, id) &&
            !(member_impairments_of(member, id) & IMPAIRMENTS_WITHOUT_STATE) &&
            follower_lag(member, id) == 0)
            return true;
    }
    return false;
}

/* Arranges a snapshot for a follower that has lost its state. libraft installs a snapshot only if
 * the follower's log lacks its last entry. So if the follower has all entries, the leader first
 * appends a barrier. */
void repairing_offer_state(struct member *member, uint64_t id) {
    uint64_t match, last_contact;

    if (!member_progress(member, id, &match, &last_contact))
        return;
    if (match == member->entries.last_index)
        member->propose.own_barrier_wanted = true;
    else if (match < member->applied_index && !withdrawal_withholds_state(member))
        member->effects->snapshot_wanted(member->effects->data, id);
}
