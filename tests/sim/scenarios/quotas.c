/*
 * QuotaBytes=, with crashes, pauses, partitions and snapshots. Each member has another quota, so a
 * new leader may find the data above its own. All must apply what the model does, and the data must
 * never exceed the largest quota, however many puts are in flight. Later, locks must succeed at
 * the quota, and must not grow the data beyond their reserve, however often the leader changes.
 */
#include "node/storage/storage.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, KEYS = 16, QUOTA_MAX = 6000, ROUNDS = 4, LEADERS = 6 };
/* The locks' keys follow the other keys. The ID of a lock's lease is the number of its key. */
enum { LOCKS = 24, LOCK_SIZE = 4000, TTL_MS = 3600 * 1000 };
_Static_assert(LOCKS / 2 * LOCK_SIZE > QUOTA_MAX + 2 * LOCK_RESERVE_MIN,
               "the locks would exceed the highest bound");

static uint64_t sent, refused, size_max = QUOTA_MAX;

void scenario_check(void) {
    for (const struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        must(!machine->node || state_get_room(machine->node->state).live_bytes <= size_max,
             "the data of %s exceeds every limit", machine->name);
}

static void count_refusal(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    refused += response->error && (int)response->error->code == ERROR_NO_SPACE;
}

static void put_some(void) {
    for (uint64_t count = chance_between(1, 6); count > 0 && oracle_leader(); count--) {
        unsigned key = (unsigned)chance_below(KEYS);
        Raftkv__V1__Request *request = requests_put(++sent, key, chance_between(24, 2000));

        scenario_ask(oracle_leader(), request, count_refusal);
        requests_free(request);
    }
}

static Raftkv__V1__Request *new_lock(unsigned key, uint64_t lease) {
    Raftkv__V1__Request *request = requests_put(++sent, key, LOCK_SIZE);

    request->put->lease = lease;
    request->put->only_if = xmalloc(sizeof *request->put->only_if);
    raftkv__v1__compare__init(request->put->only_if);
    request->put->only_if->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    return request;
}

static void put_and_lock(void) {
    unsigned key = KEYS + (unsigned)chance_below(LOCKS);
    uint64_t lease = chance_one_in(4) ? KEYS : key;
    Raftkv__V1__Request *request =
        chance_one_in(4) ? requests_delete(++sent, key) : new_lock(key, lease);

    put_some();
    if (oracle_leader())
        scenario_ask(oracle_leader(), request, count_refusal);
    requests_free(request);
}

static bool has_refused(void) {
    put_some();
    return refused > 0;
}

static void configure(struct machine *machine) {
    machine->snapshot_entries = chance_between(5, 50);
    machine->trailing_entries = chance_between(1, 10);
    machine->quota_bytes = QUOTA_MAX / machine->number;
}

static void replace_leader(void) {
    if (oracle_leader())
        machine_crash(oracle_leader(), "the power fails");
    scenario_heal();
    scenario_wait_for(oracle_agree, 120, "the members do not agree");
}

static void run_round(void (*send)(void)) {
    for (uint64_t steps = chance_between(10, 60); steps > 0; steps--) {
        scenario_start_those_due();
        if (chance_one_in(20))
            scenario_inject_fault();
        send();
        scenario_pass(chance_latency(MS, 200 * MS));
    }
    replace_leader();
}

static void expect_space(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(!response->error || (int)response->error->code != ERROR_NO_SPACE,
         "a lock is refused although the reserve has space");
}

static bool locks_exceed_the_quota(void) {
    for (unsigned key = KEYS; key < KEYS + 2; key++) {
        Raftkv__V1__Request *request = new_lock(key, key);

        if (oracle_leader())
            scenario_ask(oracle_leader(), request, expect_space);
        requests_free(request);
    }
    return oracle_leader() && state_get_room(oracle_leader()->node->state).live_bytes > QUOTA_MAX;
}

static void restart_with_quota(uint64_t bytes) {
    for (struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++) {
        if (machine->node)
            machine_crash(machine, "its quota changes");
        machine->quota_bytes = bytes;
    }
    scenario_wait_for(oracle_agree, 120, "the members do not agree");
}

/* Requests more locks than the largest quota and its reserve have room for. */
static void request_locks(void) {
    for (unsigned key = KEYS; key < KEYS + LOCKS / 2 && oracle_leader(); key++) {
        Raftkv__V1__Request *request = new_lock(key, key);

        scenario_ask(oracle_leader(), request, count_refusal);
        requests_free(request);
        scenario_pass(50 * MS);
    }
}

void scenario_run(void) {
    scenario_form_cluster(VOTERS, configure);
    for (unsigned key = KEYS; key < KEYS + LOCKS; key++)
        scenario_complete(requests_grant_lease(TTL_MS, key));
    scenario_wait_for(has_refused, 60, "no put is refused");
    for (unsigned round = 0; round < ROUNDS; round++)
        run_round(put_some);
    size_max += LOCK_RESERVE_MIN;
    scenario_wait_for(locks_exceed_the_quota, 60, "no lock is granted");
    restart_with_quota(QUOTA_MAX);
    for (unsigned round = 0; round < ROUNDS / 2; round++)
        run_round(put_and_lock);
    for (unsigned leader = 0; leader < LEADERS; leader++) {
        request_locks();
        replace_leader();
    }
    /* With a smaller quota, the data already exceeds the quota and its reserve for locks. The
     * leader may then grant locks for one more reserve. */
    restart_with_quota(QUOTA_MAX / VOTERS);
    size_max += LOCK_RESERVE_MIN;
    request_locks();
}
