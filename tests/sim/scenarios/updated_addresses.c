/*
 * MemberUpdate gives members other names of their machines, or addresses at which nothing listens,
 * during faults. Each member must end up at the last address that it can take, and must keep that
 * address through a restart.
 */
#include <string.h>

#include "names.h"
#include "oracle.h"
#include "proto/requests.h"
#include "scenario.h"

enum { VOTERS = 3, ROUNDS = 4, FAULTS = 3 };

static struct {
    struct machine *mover;
    uint64_t id;
    char address[ADDRESS_MAX + 1]; /* of the last update */
} story;

void scenario_check(void) {
}

static const struct server *mover_at_leader(void) {
    struct machine *leader = oracle_leader();

    return leader ? configuration_find(member_configuration(node_member(leader->node)), story.id)
                  : NULL;
}

static void ignore(void *, const Raftkv__V1__Response *) {
}

/* Sends the update while this condition is false. */
static bool is_updated(void) {
    Raftkv__V1__ChangeMemberRequest change;
    const struct server *server = mover_at_leader();

    if (!server)
        return false;
    if (strcmp(server->next_address[0] ? server->next_address : server->peer_address,
               story.address) == 0)
        return true;
    raftkv__v1__change_member_request__init(&change);
    change.action = RAFTKV__V1__MEMBER_ACTION__MEMBER_ACTION_SET_ADDRESS;
    change.id = story.id;
    change.peer_address = story.address;
    if (machine_up(oracle_leader()))
        scenario_ask(oracle_leader(), REQUEST_OF(CHANGE_MEMBER, change_member, &change), ignore);
    return false;
}

static void update(const char *address) {
    strcpy(story.address, address);
    scenario_wait_for(is_updated, 60, "the update fails");
}

static bool has_moved(void) {
    const struct server *server = mover_at_leader();

    for (unsigned i = 1; i <= VOTERS; i++)
        if (!machine_up(&machines[i]))
            return false;
    return server && strcmp(server->peer_address, story.address) == 0 && !server->next_address[0] &&
           strcmp(node_identity(story.mover->node)->peer_address, story.address) == 0 &&
           scenario_all_linked();
}

static void run_round(void) {
    struct machine *mover = &machines[chance_between(1, VOTERS)];
    char other[ADDRESS_MAX + 1];

    story.mover = mover;
    story.id = node_identity(mover->node)->member_id;
    names_get_alias(mover, other);
    if (strcmp(node_identity(mover->node)->peer_address, other) == 0)
        strcpy(other, mover->address);
    if (chance_one_in(2)) {
        update("10.0.9.9:4712");
        scenario_pass(chance_latency(MS, 5 * SECOND));
        must(names_find(node_identity(mover->node)->peer_address, 0) == mover,
             "%s has moved to an address at which it does not listen", mover->name);
    }
    update(other);
    for (unsigned i = 0; i < FAULTS; i++) {
        scenario_pass(chance_latency(MS / 10, SECOND));
        scenario_start_those_due();
        scenario_inject_fault();
    }
    scenario_heal();
    scenario_wait_for(has_moved, 90, "the member does not move");
    machine_crash(mover, "it reboots");
    machine_start(mover);
    must(strcmp(node_identity(mover->node)->peer_address, other) == 0,
         "a restart has undone the move of %s", mover->name);
    scenario_wait_for(has_moved, 90, "the member does not return");
}

void scenario_run(void) {
    names_start();
    scenario_form_cluster(VOTERS, NULL);
    for (unsigned round = 0; round < ROUNDS; round++)
        run_round();
}
