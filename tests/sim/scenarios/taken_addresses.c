/*
 * A later incarnation answers at a member's address, while links to the earlier incarnation are
 * open. If the member has lost power behind a proxy, the later incarnation must be admitted within
 * seconds. If the member still answers on a link, the later incarnation is a clone with the
 * member's host name, and must be refused.
 */
#include "copies.h"
#include "network.h"
#include "node/peers/peers.h"
#include "oracle.h"
#include "scenario.h"

enum { VOTERS = 3 };

static const struct machine *original; /* of the clone; NULL: no clone runs */

void scenario_check(void) {
    const struct identity *identity = original ? node_identity(original->node) : NULL;

    for (unsigned i = 1; i <= VOTERS && identity; i++)
        must(&machines[i] == original ||
                 known_find(machines[i].node, identity->member_id)->nonce == identity->runs[0],
             "%s has admitted the clone of %s", machines[i].name, original->name);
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

static void clone_with_address(struct machine *machine) {
    unsigned other = machine->number % VOTERS + 1;
    bool has_writes = chance_one_in(2);

    original = machine;
    copies_start_at_same_address(machine);
    /* The new connection leads to the clone, so only the link from the original remains. */
    if (chance_one_in(2))
        network_break_one_way(other, machine->number);
    for (unsigned i = 0; i < 15; i++) {
        if (has_writes)
            scenario_write();
        scenario_pass(SECOND);
    }
    copies_stop();
    original = NULL;
    settle(10, "the original is refused after its clone has stopped");
}

void scenario_run(void) {
    network_options.has_proxies = true;
    scenario_form_cluster(VOTERS, NULL);
    settle(60, "the members are not linked");
    lose_power_behind_proxy(&machines[chance_between(1, VOTERS)]);
    clone_with_address(&machines[chance_between(1, VOTERS)]);
}
