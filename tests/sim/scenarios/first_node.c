/*
 * A node creates a cluster alone, with Bootstrap=yes or an InitialCluster= of one, and keeps that
 * setting. The cluster grows, and the node returns with an empty disk. It must create no second
 * cluster while the other members run, nor after it has once been dialled by them.
 */
#include "admin.h"
#include "node/node.h"
#include "oracle.h"
#include "scenario.h"

enum { WAIT_MS = 3000 }; /* the simulated links dial a missing peer at least every 2 s */

static struct machine *const first = &machines[1];

static struct {
    bool lists_itself;
    uint64_t cluster_id;
} story;

static uint64_t cluster_of_first(void) {
    return first->node ? node_identity(first->node)->cluster_id : 0;
}

void scenario_check(void) {
    story.cluster_id = story.cluster_id ?: cluster_of_first();
    must(cluster_of_first() == 0 || cluster_of_first() == story.cluster_id,
         "the first node has created a second cluster");
}

static void configure(struct machine *machine) {
    machine->bootstrap = machine == first && !story.lists_itself;
    machine->lists_itself = machine == first && story.lists_itself;
    machine->bootstrap_wait_ms = WAIT_MS;
}

/* A crash, also during the creation, must not keep the node from creating its first cluster. */
static void create_cluster(void) {
    machine_start(first);
    scenario_pass(chance_below(WAIT_MS * MS));
    if (chance_one_in(2))
        machine_crash_at_write(first, chance_between(1, 30));
    scenario_pass((WAIT_MS + 1000) * MS);
    scenario_heal();
    if (first->node)
        must(cluster_of_first() != 0, "the first node waits too long");
    scenario_start_those_due();
    admin_start(machine_count, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
}

static void return_without_disk(void) {
    machine_wipe(first);
    configure(first);
    scenario_pass(chance_below(20 * SECOND));
    machine_start(first);
    if (chance_one_in(2)) {
        scenario_pass(chance_below(WAIT_MS * MS));
        machine_crash(first, "the power fails");
        machine_start(first);
    }
    scenario_pass(3 * WAIT_MS * MS);
    must(!node_is_bootstrapping(first->node), "the empty node never becomes ready");
}

static void return_alone(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        machine_crash(&machines[i], "the power fails");
    machine_start(first);
    scenario_pass(3 * WAIT_MS * MS);
}

void scenario_run(void) {
    story.lists_itself = chance_one_in(2);
    machine_count = (unsigned)chance_between(2, 5);
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        configure(&machines[i]);
    }
    create_cluster();
    return_without_disk();
    return_alone();
}
