/*
 * QuotaBytes=, with crashes, pauses, partitions and snapshots. Each member has another quota, so a
 * new leader may find the data above its own. All must apply what the model does, and the data must
 * never exceed the largest quota, however many puts are in flight.
 */
#include "node/storage/storage.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, KEYS = 16, QUOTA_MAX = 6000, ROUNDS = 4 };

static uint64_t sent, refused;

void scenario_check(void) {
    for (const struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        must(!machine->node || state_get_room(machine->node->state).live_bytes <= QUOTA_MAX,
             "the data of %s exceeds every quota", machine->name);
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

static bool has_refused(void) {
    put_some();
    return refused > 0;
}

static void configure(struct machine *machine) {
    machine->snapshot_entries = chance_between(5, 50);
    machine->trailing_entries = chance_between(1, 10);
    machine->quota_bytes = QUOTA_MAX / machine->number;
}

void scenario_run(void) {
    scenario_form_cluster(VOTERS, configure);
    scenario_wait_for(has_refused, 60, "no put is refused");
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (uint64_t steps = chance_between(10, 60); steps > 0; steps--) {
            scenario_start_those_due();
            if (chance_one_in(20))
                scenario_inject_fault();
            put_some();
            scenario_pass(chance_latency(MS, 200 * MS));
        }
        if (oracle_leader())
            machine_crash(oracle_leader(), "the power fails");
        scenario_heal();
        scenario_wait_for(oracle_agree, 120, "the members do not agree");
    }
}
