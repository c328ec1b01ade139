/*
 * Members restart many times in a row, faster than the others can probe them. No directory is
 * copied, so no member may be reported as a copy, and all links must come up afterwards.
 */
#include "network.h"
#include "oracle.h"
#include "scenario.h"

enum { VOTERS = 3, BURSTS = 6, RESTARTS_MAX = 5 };

void scenario_check(void) {
}

static void restart_often(struct machine *machine) {
    for (uint64_t left = chance_between(2, RESTARTS_MAX); left > 0; left--) {
        machine_crash(machine, "it is restarted");
        machine_start(machine);
        scenario_write();
        scenario_pass(chance_latency(MS, 100 * MS));
    }
}

void scenario_run(void) {
    scenario_form_cluster(VOTERS, NULL);
    network_options.delay_high = 200 * MS;
    for (unsigned i = 0; i < BURSTS; i++) {
        restart_often(&machines[chance_between(1, VOTERS)]);
        scenario_pass(2 * SECOND);
        scenario_wait_for(scenario_all_linked, 60, "a restarted member is refused like a copy");
    }
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
}
