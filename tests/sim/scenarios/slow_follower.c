/*
 * A follower's disk hangs while large values are written. The entries in its memory must stay
 * within their bound, and it must catch up afterwards.
 */
#include "oracle.h"
#include "raft/member_internal.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, MIB = 1024 * 1024, VALUES = 40, HELD_MAX = 36 * MIB };

void scenario_check(void) {
    for (const struct machine *machine = machines + 1; machine <= machines + VOTERS; machine++)
        must(!machine->node || node_member(machine->node)->entries.bytes <= HELD_MAX,
             "%s holds too many bytes of entries", machine->name);
}

static void configure(struct machine *machine) {
    machine->log_file_size = machine->state_file_size = machine->state_table_size = 8 * MIB;
}

void scenario_run(void) {
    struct lane_timing *log;

    scenario_form_cluster(VOTERS, configure);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    log = &machines[oracle_leader()->number % VOTERS + 1].lanes[LANE_LOG];
    log->hangs_until = UINT64_MAX;
    for (uint64_t i = 1; i <= VALUES; i++)
        scenario_complete(requests_put(i, 0, MIB));
    scenario_pass(SECOND);
    log->hangs_until = 0;
    scenario_wait_for(oracle_agree, 60, "the follower does not catch up");
}
