/*
 * A lease is never renewed, and its leader or all members crash. The lease must last for its TTL,
 * gain at most a twentieth of that from the crash, and cause only a few entries.
 */
#include <inttypes.h>

#include "model_leases.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum {
    VOTERS = 3,
    LEASE = 7,
    IDLE = 32 * SECOND,  /* by then, the lease's expiry time is saved */
    LEEWAY = 3 * SECOND, /* for the grace after an outage, and for the disks */
    ENTRIES_MAX = 30,
};

void scenario_check(void) {
}

static bool has_leader(void) {
    return oracle_leader();
}

/* Crashes the leader or, with `all`, every member. Returns how long there was no leader. */
static uint64_t crash(bool all) {
    const struct machine *leader = oracle_leader();
    uint64_t start = world_now();

    for (struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        if (all || machine == leader)
            machine_crash(machine, "the power fails");
    scenario_wait_for(has_leader, 60, "no leader is elected");
    return world_now() - start;
}

void scenario_run(void) {
    uint64_t ttl = chance_between(80, 140) * SECOND, earliest, latest, entries;

    scenario_form_cluster(VOTERS, NULL);
    earliest = world_now() + ttl;
    scenario_complete(requests_grant_lease(ttl / MS, LEASE));
    scenario_pass(chance_between(IDLE, ttl - SECOND));
    latest = earliest + crash(chance_one_in(2)) + ttl / 20 + LEEWAY;
    while (model_lease_lives(LEASE)) {
        must(world_now() <= latest, "a crash extends the lease too much");
        scenario_pass(100 * MS);
    }
    must(world_now() >= earliest, "the lease expires early");
    entries = model_last() - model_lease(LEASE)->granted;
    must(entries <= ENTRIES_MAX, "an idle lease causes %" PRIu64 " entries", entries);
}
