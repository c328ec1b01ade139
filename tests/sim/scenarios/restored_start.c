/*
 * Machines form a new cluster, under faults, from data directories that were restored separately.
 * One of them may have other data. The oracle compares the states of all members.
 */
#include <stdio.h>

#include "cluster/turn_key.h"
#include "node/parts.h"
#include "oracle.h"
#include "scenario.h"
#include "store/fs/directory_internal.h"
#include "store/fs/files.h"

static struct {
    uint64_t cluster_id; /* the first cluster ID that any node had */
    unsigned odd;        /* the machine with other data; 0: none */
} story;

static void write_state(const char *path, bool is_odd) {
    const struct state_record record = {.create_revision = 1, .modify_revision = 1, .version = 1};
    struct failure failure;
    struct state *state;

    check(state_open(&state, &(struct state_options){.directory = path}, &failure) == 0);
    check(state_begin(state) == 0);
    check(!is_odd || state_put(state, "odd", 3, &record) == 0);
    /* The oracle fails if this key is in the new cluster. */
    check(state_put(state, TURN_KEY, strlen(TURN_KEY), &record) == 0);
    check(state_commit(state, 1, 1) == 0 && state_flush(state) == 0);
    state_close(state);
}

static void restore(struct machine *machine) {
    const bool is_odd = machine->number == story.odd;
    struct initial_state initial = {.checksum = 1 + is_odd, .first_index = chance_between(2, 40)};
    _cleanup_free_ char *path = NULL;
    char *end = initial.members;

    for (unsigned i = 1; i <= machine_count; i++)
        end += sprintf(end, "%s%s=%s", i > 1 ? " " : "", machines[i].name, machines[i].address);
    check(directory_make(machine->directory) == 0);
    check(initial_state_begin(machine->directory, &path) == 0);
    /* In half of the seeds only the checksum differs, which the oracle cannot see. */
    write_state(path, is_odd && world_seed() % 2);
    check(initial_state_write(machine->directory, &initial) == 0);
}

void scenario_check(void) {
    for (unsigned i = 1; i <= machine_count; i++) {
        uint64_t id = machines[i].node ? node_identity(machines[i].node)->cluster_id : 0;

        if (story.cluster_id == 0)
            story.cluster_id = id;
        must(id == 0 || id == story.cluster_id, "%s is in a second cluster", machines[i].name);
        must(id == 0 || i != story.odd, "%s is a member despite other data", machines[i].name);
    }
}

/* Schedules crashes for some of the machines whose node is closed. These include initial members
 * that have asked to be reopened, so the crash hits them while they adopt the initial state. */
static void crash_initial_members_at_their_start(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (!machines[i].node && chance_one_in(2))
            machine_crash_at_write(&machines[i], chance_between(1, 60));
}

static void run_with_faults(void) {
    uint64_t end = world_now() + chance_between(2, 15) * SECOND;
    uint64_t rarity = chance_latency(5, 200);

    while (world_now() < end) {
        crash_initial_members_at_their_start();
        scenario_start_those_due();
        if (chance_one_in(rarity))
            scenario_inject_fault();
        if (chance_one_in(20))
            scenario_write();
        scenario_pass(20 * MS);
    }
    scenario_heal();
    memset(scenario_start_at, 0, sizeof scenario_start_at);
}

static void restore_odd_machine_again(void) {
    struct machine *machine = &machines[story.odd];

    machine_wipe(machine);
    story.odd = 0;
    restore(machine);
}

static bool all_are_members(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (!scenario_own_server(&machines[i]) ||
            !store_is_missing(machines[i].directory, INITIAL_STATE_DIRECTORY))
            return false;
    return oracle_agree();
}

void scenario_run(void) {
    machine_count = chance_one_in(2) ? 3 : (unsigned)chance_between(1, 5);
    if (machine_count > 1 && chance_one_in(2))
        story.odd = (unsigned)chance_between(1, machine_count);
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].restored = true;
        machines[i].bootstrap = chance_one_in(2); /* must be ignored */
        scenario_start_at[i] = world_now() + chance_below(chance_one_in(2) ? SECOND : 6 * SECOND);
    }
    for (unsigned i = 1; i <= machine_count; i++)
        restore(&machines[i]);
    run_with_faults();
    if (story.odd != 0)
        restore_odd_machine_again();
    scenario_wait_for(all_are_members, 300, "not all restored nodes become members");
}
