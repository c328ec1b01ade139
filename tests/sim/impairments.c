#include "impairments.h"

#include "advice.h"
#include "clients.h"
#include "faults.h"
#include "node/parts.h"
#include "oracle.h"
#include "raft/member_internal.h"

/* In microseconds. The election timeout is one second. */
static const uint64_t RESUME_LIMIT = 2500 * (uint64_t)MS;
static const uint64_t SLOW_JOB = 3 * (uint64_t)SECOND;
static const uint64_t SHORT_STALL = 1300 * (uint64_t)MS;
static const uint64_t HANDOVER_LIMIT = 4 * (uint64_t)SECOND;
static const uint64_t OBSERVATION = 15 * (uint64_t)SECOND;
static const uint64_t RECOVERY_LIMIT = 60 * (uint64_t)SECOND;

enum { CALM_SECONDS = 5, WRITES_AROUND_STALL = 12 };

static void step(void) {
    must(world_step(), "nothing is left to happen");
}

static void pass(uint64_t time) {
    for (uint64_t end = world_now() + time; world_now() < end;)
        step();
}

static struct member_view view_of(const struct machine *machine) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    return view;
}

/* Retries as a client would. Returns whether a write was acknowledged in time. */
static bool write_within(struct machine *machine, uint64_t limit) {
    uint64_t life = machine->life;
    static bool done;

    done = false;
    for (uint64_t end = world_now() + limit; !done && world_now() < end; step()) {
        struct machine *target =
            machine_up(machine) && machine->life == life ? machine : oracle_leader();

        if (target && clients_idle())
            clients_write(target, &done);
    }
    return done;
}

/* Whether a job has been running for a second. A job that started during a pause waits for the
 * pause's planned end, even if the pause was cut short. */
static bool has_old_job(struct machine *machine) {
    for (enum lane lane = 0; lane < LANE_COUNT; lane++)
        if (machine->host.base.job_age(&machine->host.base, lane) >= SECOND / MS)
            return true;
    return false;
}

static bool is_calm(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (!machine_up(&machines[i]) || machines[i].node->storage->slow_disk.slow ||
            has_old_job(&machines[i]))
            return false;
    return clients_idle() && oracle_agree();
}

/* Repairs the disks, and waits until the cluster has been calm for a while: a machine that has just
 * started may still ask to join, and the leader learns of a recovery only with the next
 * heartbeat. */
static void recover(void) {
    uint64_t end = world_now() + RECOVERY_LIMIT;

    faults_repair_lanes();
    for (unsigned calm = 0; calm < CALM_SECONDS; calm = is_calm() ? calm + 1 : 0) {
        must(world_now() < end, "the cluster does not recover with its disks");
        pass(SECOND);
    }
}

/* Returns a voter other than the leader, or NULL if the voters other than the leader are not a
 * majority. */
static struct machine *other_voter(const struct machine *leader) {
    if (configuration_voters(member_configuration(node_member(leader->node))) < 3)
        return NULL;
    for (unsigned i = 1; i <= machine_count; i++) {
        struct machine *machine = &machines[i];

        if (machine != leader && machine_up(machine) && view_of(machine).role == MEMBER_VOTER &&
            view_of(machine).leader == view_of(leader).id)
            return machine;
    }
    return NULL;
}

static void slow_down(struct lane_timing *lane) {
    lane->latency_low = SLOW_JOB;
    lane->latency_high = SLOW_JOB + SLOW_JOB / 4;
}

/* Ends the pause between leadership handovers. Random faults may have caused several handovers in a
 * row, after which the pause lasts up to an hour. slow_leader.c tests a disk that hangs during such
 * a pause. */
static void skip_pause(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        node_member(machines[i].node)->sync_times.handover.pause_ms = 0;
}

static void check_one_bad_disk(struct machine *leader, struct machine *other) {
    struct lane_timing *lane = &leader->lanes[chance_one_in(3) ? LANE_STATE : LANE_LOG];

    record("the disk of the leader %s goes bad", leader->name);
    if (chance_one_in(2))
        lane->hangs_until = UINT64_MAX;
    else
        slow_down(lane);
    must(write_within(chance_one_in(3) ? leader : other, RESUME_LIMIT),
         "writes do not resume in time after the disk of the leader %s went bad", leader->name);
    for (uint64_t end = world_now() + OBSERVATION; world_now() < end; pass(SECOND)) {
        must(view_of(leader).state != MEMBER_LEADER, "%s leads with a bad disk", leader->name);
        must(write_within(other, RESUME_LIMIT), "writes stall again");
    }
    must(leader->node->storage->slow_disk.slow, "%s has no alarm for its disk", leader->name);
}

static void check_all_slow(struct machine *leader) {
    uint64_t term = view_of(leader).term;

    record("all disks become slow");
    for (unsigned i = 1; i <= machine_count; i++)
        slow_down(&machines[i].lanes[LANE_LOG]);
    for (uint64_t end = world_now() + 2 * OBSERVATION; world_now() < end;) {
        bool written = write_within(leader, RECOVERY_LIMIT);

        must(view_of(leader).term == term, "leadership moves although all disks are slow");
        must(written, "no write succeeds while all disks are slow");
        pass(chance_latency(MS, OBSERVATION));
    }
}

static void check_short_stall_among_slow_disks(struct machine *leader) {
    uint64_t term = view_of(leader).term;

    record("all disks become somewhat slow, and that of the leader %s stalls once", leader->name);
    for (unsigned i = 1; i <= machine_count; i++) {
        machines[i].lanes[LANE_LOG].latency_low = SHORT_STALL / 6;
        machines[i].lanes[LANE_LOG].latency_high = SHORT_STALL / 5;
    }
    for (unsigned i = 1; i <= WRITES_AROUND_STALL; i++) {
        if (i == WRITES_AROUND_STALL - 1)
            leader->lanes[LANE_LOG].hangs_until = world_now() + SHORT_STALL;
        must(write_within(leader, OBSERVATION), "no write succeeds with somewhat slow disks");
    }
    must(view_of(leader).term == term, "a short stall moves leadership to an equally slow disk");
}

static void alarm_stored(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(response && !response->error, "the alarm data-differs cannot be changed");
}

/* Marks the member's data as different from the others', or clears the mark, as verify would. */
static void set_differs(struct machine *machine, bool differs) {
    Raftkv__V1__UpdateMembersRequest body = RAFTKV__V1__UPDATE_MEMBERS_REQUEST__INIT;
    Raftkv__V1__MemberUpdate update = RAFTKV__V1__MEMBER_UPDATE__INIT, *pointer = &update;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    update.id = view_of(machine).id;
    update.attribute_case = RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_DIFFERS;
    update.differs = differs;
    body.updates = &pointer;
    body.n_updates = 1;
    request.body_case = RAFTKV__V1__REQUEST__BODY_UPDATE_MEMBERS;
    request.update_members = &body;
    clients_ask(machine, requests_copy(&request), OBSERVATION, alarm_stored, NULL);
    while (!clients_idle())
        step();
}

static void check_differing_leader(struct machine *leader) {
    uint64_t life = leader->life;

    advice_excuse(EXCUSE_DAMAGE);
    set_differs(leader, true);
    must(write_within(leader, RESUME_LIMIT), "writes stall after the leader's data differs");
    if (!machine_up(leader) || leader->life != life)
        return; /* it has begun its repair, which clears the alarm */
    must(view_of(leader).state != MEMBER_LEADER, "%s leads with data that differs", leader->name);
    set_differs(leader, false);
}

void impairments_check(uint64_t seed) {
    struct machine *other;

    if (seed % 4 != 3)
        return;
    /* Try both orders, because a failure in the first check would hide one in the second. */
    for (uint64_t i = 0; i < 2; i++) {
        recover();
        if (i == seed / 4 % 2)
            check_short_stall_among_slow_disks(oracle_leader());
        else
            check_all_slow(oracle_leader());
    }
    recover();
    other = other_voter(oracle_leader());
    if (!other)
        return;
    skip_pause();
    check_one_bad_disk(oracle_leader(), other);
    recover();
    if (other_voter(oracle_leader()))
        check_differing_leader(oracle_leader());
    recover();
}

/* ---- Leadership=avoid ---- */

static void set_avoids(struct machine *machine, bool avoids) {
    record("%s %s leadership", machine->name, avoids ? "avoids" : "allows");
    member_set_impairment(node_member(machine->node), IMPAIRMENT_AVOIDS, avoids);
    machine_turn(machine);
}

/* Whether any member has a damaged file. Such damage outlasts the faults, and takes precedence over
 * Leadership=avoid. */
static bool has_damaged_file(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (view_of(&machines[i]).impairments & IMPAIRMENT_FILE_DAMAGED)
            return true;
    return false;
}

static void require_other_leader(struct machine *tie_breaker) {
    must(write_within(tie_breaker, OBSERVATION), "writes stall with the tie-breaker %s",
         tie_breaker->name);
    pass(HANDOVER_LIMIT);
    must(view_of(tie_breaker).state != MEMBER_LEADER, "the tie-breaker %s still leads",
         tie_breaker->name);
}

static void check_all_avoid(void) {
    struct machine *leader = oracle_leader();
    uint64_t term = view_of(leader).term;

    for (unsigned i = 1; i <= machine_count; i++)
        if (&machines[i] != leader)
            set_avoids(&machines[i], true);
    pass(SECOND);
    set_avoids(leader, true);
    pass(HANDOVER_LIMIT);
    must(view_of(leader).term == term, "leadership moves although all members avoid it");
}

void impairments_check_tie_breakers(uint64_t seed) {
    struct machine *tie_breaker;

    if (seed % 8 != 2)
        return;
    recover();
    tie_breaker = oracle_leader();
    if (!other_voter(tie_breaker) || has_damaged_file())
        return;
    set_avoids(tie_breaker, true);
    require_other_leader(tie_breaker);
    machine_pause(oracle_leader(), OBSERVATION);
    require_other_leader(tie_breaker);
    recover();
    check_all_avoid();
}
