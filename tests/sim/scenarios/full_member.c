/*
 * A member without disk space is sent no large values. The deletes that would free its space come
 * after such values in the log. It must still catch up without further writes. If the remaining
 * data fits into the reserve, it uses a snapshot, even after faults. Otherwise it uses the log,
 * even if it was down meanwhile.
 */
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, VALUE_SIZE = 8000, KEYS = 12, RESERVE = 5 * VALUE_SIZE, GROUP_ENTRIES = 256 };

void scenario_check(void) {
}

static void configure(struct machine *machine) {
    machine->reserve_bytes = RESERVE;
    machine->log_file_size = 16384; /* the reserve is at least two log files */
    machine->history_ms = 2000;
}

/* Makes the disk count as full, by restarting the node with a reserve larger than any disk. */
static void fill(struct machine *machine) {
    machine_crash(machine, "its settings change");
    machine->reserve_bytes = UINT64_C(1) << 50;
    scenario_pass(SECOND);
    scenario_wait_for(oracle_agree, 60, "the full member does not return");
    scenario_pass(3 * SECOND);
}

void scenario_run(void) {
    bool fits = chance_one_in(2);
    uint64_t number = 0, installs;
    struct machine *full;

    scenario_form_cluster(VOTERS, configure);
    for (unsigned key = 0; key < KEYS; key++)
        scenario_complete(requests_put(++number, key, VALUE_SIZE));
    /* Start a new group of entries, because the leader knows their sizes only by group. */
    while (model_last() < GROUP_ENTRIES)
        scenario_complete(requests_put(++number, KEYS, 24));
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    full = &machines[oracle_leader()->number % VOTERS + 1];
    fill(full);
    scenario_complete(requests_put(++number, KEYS, VALUE_SIZE));
    scenario_pass(chance_between(2, 12) * SECOND);
    must(!oracle_agree(), "the full member is sent a large value");

    installs = oracle_figures()->installs;
    if (chance_one_in(2)) {
        machine_crash(full, "the power fails");
        scenario_start_at[full->number] = world_now() + chance_below(10) * SECOND;
    }
    for (unsigned key = fits ? 1 : KEYS / 2; key < KEYS; key++)
        scenario_complete(requests_delete(++number, key));
    for (uint64_t faults = fits ? chance_below(8) : 0; faults > 0; faults--) {
        scenario_start_those_due();
        scenario_inject_fault();
        scenario_pass(SECOND);
    }
    scenario_heal();
    scenario_wait_for(oracle_agree, 60, "the full member does not get the deletes");
    must(fits || oracle_figures()->installs == installs, "a snapshot exceeds the reserve");
}
