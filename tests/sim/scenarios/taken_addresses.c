/*
 * A later incarnation answers at a member's address, while links to the earlier incarnation are
 * open. If the member has lost power behind a proxy, the later incarnation must be admitted within
 * seconds. If the member still answers on a link, the later incarnation is a clone with the
 * member's host name. It must be refused, and must exit. If it cannot learn that, it must stay
 * refused even by members that have restarted, and no longer hear the original.
 */
#include "copies.h"
#include "network.h"
#include "node/peers/peers.h"
#include "oracle.h"
#include "scenario.h"

enum { VOTERS = 3, CLONE = VOTERS + 1 };

static const struct machine *original; /* of the clone; NULL: no clone runs */

void scenario_check(void) {
    const struct identity *identity = original ? node_identity(original->node) : NULL;

    for (unsigned i = 1; i <= VOTERS && identity; i++) {
        const struct known_member *known =
            machines[i].node ? known_find(machines[i].node, identity->member_id) : NULL;

        must(!known || known->nonce == identity->runs[0], "%s has admitted the clone of %s",
             machines[i].name, original->name);
    }
}

static void settle(unsigned seconds, const char *complaint) {
    scenario_wait_for(scenario_all_linked, seconds, complaint);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    scenario_pass(SECOND);
}

static void lose_power_behind_proxy(struct machine *machine) {
    for (unsigned i = 1; i <= VOTERS; i++) {
        network_lose(i, machine->number);
        network_lose(machine->number, i);
    }
    machine_crash(machine, "the power fails");
    scenario_pass(chance_latency(MS, 5 * SECOND));
    machine_start(machine);
    settle(10, "a member that has lost power is refused");
}

static void remove_clone(void) {
    copies_stop();
    original = NULL;
    network_heal();
    settle(10, "the original is refused after its clone has stopped");
}

static bool clone_has_exited(void) {
    return !machines[CLONE].node;
}

static void clone_that_exits(struct machine *machine) {
    original = machine;
    copies_start_at_same_address(machine);
    if (chance_one_in(2))
        scenario_write();
    scenario_wait_for(clone_has_exited, 8, "the clone does not exit");
    remove_clone();
}

static void separate(unsigned a, unsigned b, bool is_separated) {
    network_block(a, b, is_separated);
    network_block(b, a, is_separated);
}

/* The clone of one follower reaches only the other follower, which cannot tell it to exit. Then the
 * leader or that follower restarts, and reaches the clone instead of the original. */
static void clone_that_waits(void) {
    unsigned leader = oracle_leader()->number;
    struct machine *machine = &machines[leader % VOTERS + 1];
    struct machine *restarted = &machines[chance_one_in(2) ? leader : machine->number % VOTERS + 1];

    original = machine;
    separate(CLONE, leader, true);
    copies_start_at_same_address(machine);
    scenario_pass(5 * SECOND);
    machine_crash(restarted, "it reboots");
    separate(machine->number, restarted->number, true);
    separate(CLONE, leader, false);
    machine_start(restarted);
    scenario_pass(10 * SECOND);
    remove_clone();
}

/* The new connection leads to the clone, so only the link from the original remains. That may be
 * too little for a proof. */
static void clone_with_one_link(struct machine *machine) {
    unsigned other = machine->number % VOTERS + 1;
    bool has_writes = chance_one_in(2);

    original = machine;
    copies_start_at_same_address(machine);
    network_break_one_way(other, machine->number);
    for (unsigned i = 0; i < 15; i++) {
        if (has_writes)
            scenario_write();
        scenario_pass(SECOND);
    }
    remove_clone();
}

void scenario_run(void) {
    network_options.has_proxies = true;
    scenario_form_cluster(VOTERS, NULL);
    settle(60, "the members are not linked");
    lose_power_behind_proxy(&machines[chance_between(1, VOTERS)]);
    clone_that_exits(&machines[chance_between(1, VOTERS)]);
    clone_that_waits();
    clone_with_one_link(&machines[chance_between(1, VOTERS)]);
}
