/* The special cases of repairs.c in which no majority is left without the damaged members. */
#include <string.h>

#include "damage.h"
#include "model.h"
#include "node/parts.h"
#include "oracle.h"
#include "repairs.h"
#include "scenario.h"

#define MARK "UNLUCKY"

enum { MARKED_KEY = MODEL_KEYS_MAX - 1, OTHER_KEY = MODEL_KEYS_MAX - 2 };
enum { VALUE_SIZE = 6000 }; /* too large to be stored with its key */

static bool is_answered, has_failed;
static uint64_t committed_before;

/* ---- requests ---- */

static void note_response(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    is_answered = true;
    has_failed = response->error != NULL;
}

static bool has_response(void) {
    return is_answered;
}

static bool succeeds(struct machine *machine, Raftkv__V1__Request *request) {
    is_answered = false;
    scenario_ask(machine, request, note_response);
    scenario_wait_for(has_response, 30, "a request gets no response");
    return !has_failed;
}

static bool has_committed(void) {
    if (oracle_leader() && oracle_committed() > committed_before)
        return true;
    scenario_write();
    return false;
}

static void expect_writes(void) {
    committed_before = oracle_committed();
    scenario_wait_for(has_committed, 30, "the cluster commits nothing");
}

static void put(unsigned number) {
    static uint64_t operation = 50000; /* above those of the clients */
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    _cleanup_free_ uint8_t *value = model_value(++operation, VALUE_SIZE);
    char key[8];

    /* Write the mark twice, because a page boundary may split one copy. */
    if (number == MARKED_KEY)
        memcpy(value + VALUE_SIZE / 2, MARK MARK, sizeof MARK MARK);
    body.key = (ProtobufCBinaryData){model_key(number, key, sizeof key), (uint8_t *)key};
    body.value = (ProtobufCBinaryData){VALUE_SIZE, value};
    request.body_case = RAFTKV__V1__REQUEST__BODY_PUT;
    request.put = &body;
    must(succeeds(oracle_leader(), &request), "a put fails");
}

static bool can_read_mark(struct machine *machine) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__GetRequest body = RAFTKV__V1__GET_REQUEST__INIT;
    char key[8];

    body.key = (ProtobufCBinaryData){model_key(MARKED_KEY, key, sizeof key), (uint8_t *)key};
    body.stale = true;
    request.body_case = RAFTKV__V1__REQUEST__BODY_GET;
    request.get = &body;
    return succeeds(machine, &request);
}

/* ---- preparations ---- */

static void keep_down(struct machine *machine) {
    machine_crash(machine, "it stays down");
    scenario_start_at[machine->number] = UINT64_MAX;
}

static void leave_bare_majority(void) {
    for (unsigned i = machine_count / 2 + 2; i <= machine_count; i++)
        keep_down(&machines[i]);
    run_for(3);
}

static void repair_with_all(void) {
    memset(scenario_start_at, 0, sizeof scenario_start_at);
    await_repairs();
}

/* Restarts all machines to empty their caches. From now on, the logs keep their entries. */
static void restart_all(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_crash(&machines[i], "it is restarted");
        machines[i].trailing_entries = 0;
    }
    expect_writes();
    await_repairs();
}

static void store_mark_in_states(void) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SnapshotRequest body = RAFTKV__V1__SNAPSHOT_REQUEST__INIT;

    put(MARKED_KEY);
    await_repairs();
    request.body_case = RAFTKV__V1__REQUEST__BODY_SNAPSHOT;
    request.snapshot = &body;
    for (unsigned i = 1; i <= machine_count; i++)
        while (machines[i].node->storage->merge.backlog.weight > 0)
            succeeds(&machines[i], &request);
    run_for(2); /* for the merges */
}

/* Stops `absent`, and compacts the other members' logs beyond the end of its log. */
static void compact_without(struct machine *absent) {
    keep_down(absent);
    expect_writes();
    for (unsigned i = 1; i <= machine_count; i++) {
        if (!machines[i].node)
            continue;
        machines[i].node->limits.snapshot_entries = 2;
        machines[i].node->limits.trailing_entries = 1;
    }
    for (unsigned i = 0; i < 12; i++)
        put(OTHER_KEY);
    run_for(2);
}

static void damage_mark(struct machine *machine) {
    must(damage_text(machine, "state", MARK), "the state of %s lacks a value", machine->name);
}

static bool is_all_damage_known(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].damaged && !(machines[i].node && node_is_in_repair(machines[i].node)))
            return false;
    return true;
}

/* Damages the state of each member except `intact`. The members are isolated until all have found
 * their damage, so that no repair starts earlier. */
static void damage_states_except(unsigned intact) {
    store_mark_in_states();
    for (unsigned i = 1; i <= machine_count; i++) {
        scenario_isolate(i, true);
        if (i != intact)
            damage_mark(&machines[i]);
    }
    scenario_wait_for(is_all_damage_known, 60, "the scrub misses a damaged value");
    scenario_heal();
}

/* ---- the cases ---- */

void needed_voter_reads_damage(void) {
    struct machine *voter = &machines[1];
    uint64_t life;

    store_mark_in_states();
    leave_bare_majority();
    machine_crash(voter, "its cache is to be empty");
    damage_mark(voter);
    expect_writes();
    run_for(1);
    life = voter->life;
    for (unsigned i = 0; i < 3; i++) {
        must(!can_read_mark(voter), "a damaged value is read");
        expect_writes();
        must(voter->life == life, "a read takes out a needed voter");
    }
    repair_with_all();
}

void needed_voter_loses_its_state(void) {
    bool is_behind = chance_one_in(2);

    if (is_behind)
        compact_without(&machines[1]);
    leave_bare_majority();
    if (!is_behind)
        expect_writes();
    damage_remove(&machines[1], "state");
    scenario_start_at[1] = 0;
    expect_writes();
    machine_crash_at_write(&machines[1], chance_below(10));
    expect_writes();
    scenario_heal();
    repair_with_all();
}

/* n1 returns and is needed, but an entry that it lacks is damaged in the logs of all other running
 * members. */
void leader_loads_a_damaged_entry(void) {
    restart_all();
    keep_down(&machines[1]);
    expect_writes();
    put(MARKED_KEY);
    for (unsigned i = 0; i < 12; i++) /* more than the cache of entries holds */
        put(OTHER_KEY);
    run_for(1);
    leave_bare_majority();
    for (unsigned i = 2; i <= machine_count / 2 + 1; i++) {
        must(damage_text(&machines[i], "log", MARK), "the log of n%u lacks an entry", i);
        machines[i].disk_trouble = false; /* this damage does not excuse an exit */
    }
    scenario_start_at[1] = 0;
    expect_writes();
}

void one_state_is_intact(void) {
    damage_states_except((unsigned)chance_between(1, machine_count));
    await_repairs();
}

/* The member with the intact state lags, so only a member without a state can win the first
 * election. */
void intact_state_is_behind(void) {
    restart_all();
    keep_down(&machines[1]);
    expect_writes();
    for (unsigned i = 2; i <= machine_count; i++)
        damage_remove(&machines[i], "state");
    repair_with_all();
}

void no_state_is_intact(void) {
    damage_states_except(0);
    run_for(15);
    for (unsigned i = 1; i <= machine_count; i++)
        must(scenario_own_server(&machines[i]) && has_alarm(&machines[i], ALARM_REPAIR_BLOCKED),
             "%s gives up its state although no other is intact", machines[i].name);
    expect_writes();
}

static bool first_has_grant(void) {
    return has_grant(&machines[1]);
}

/* The power fails after n1's repair is granted. No state on any disk has the repair's barrier, and
 * the others cannot commit that entry again without n1. */
void power_fails_after_the_grant(void) {
    restart_all();
    damage_remove(&machines[1], "state");
    for (unsigned i = 2; i <= machine_count; i++)
        machines[i].lanes[LANE_MERGE].hangs_until = world_now() + 6 * SECOND;
    scenario_wait_for(first_has_grant, 60, "the repair does not begin");
    for (unsigned i = 2; i <= machine_count / 2 + 1; i++)
        machine_crash(&machines[i], "the power fails");
    leave_bare_majority();
    expect_writes();
    repair_with_all();
}
