/* Situations that safety depends on, and that random seeds seldom reach. The oracle checks the
 * results. */
#include "node/parts.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 4 };

void scenario_check(void) {
}

static void ignore_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

static void ask_to_remove(struct machine *leader, struct machine *machine) {
    Raftkv__V1__RemoveServerRequest body;

    raftkv__v1__remove_server_request__init(&body);
    body.name = machine->name;
    body.force = true;
    scenario_ask(leader, REQUEST_OF(REMOVE_SERVER, remove_server, &body), ignore_response);
}

static void write_often(unsigned count) {
    while (count-- > 0) {
        scenario_write();
        scenario_pass(5 * MS);
    }
}

/* Runs until another machine leads, and returns that machine right after the event in which it
 * wins. */
static struct machine *await_successor(const struct machine *leader) {
    for (uint64_t end = world_now() + 60 * SECOND;;) {
        must(world_step() && world_now() < end, "no leader is elected");
        for (unsigned i = 1; i <= VOTERS; i++)
            if (i != leader->number && member_is_leader(machines[i].node->member))
                return &machines[i];
    }
}

static void change_members_after_an_election(struct machine *leader) {
    scenario_isolate(leader->number, true);
    ask_to_remove(await_successor(leader), leader);
    scenario_pass(5 * SECOND);
}

/* Removes a follower while it is the only one that still acknowledges entries. */
static void remove_the_quickest_follower(struct machine *leader) {
    struct machine *removed = &machines[leader->number % VOTERS + 1];

    for (unsigned i = 1; i <= VOTERS; i++)
        if (i != leader->number && i != removed->number)
            machines[i].lanes[LANE_LOG].hangs_until = world_now() + SECOND;
    write_often(10);
    scenario_write();
    ask_to_remove(leader, removed);
    write_often(50);
    scenario_pass(5 * SECOND);
}

static void restart_after_entries_were_replaced(struct machine *leader) {
    scenario_isolate(leader->number, true);
    write_often(20);
    await_successor(leader);
    scenario_heal();
    scenario_pass(15 * SECOND);
    compaction_start(leader->node); /* flushes its state */
    scenario_pass(SECOND);
    machine_crash(leader, "it is restarted");
    scenario_start_those_due();
}

/* A callback for a stop that leaves the machine on. machine_stop() would lose the node's last
 * messages. */
static void keep_power(void *data) {
    (void)data;
}

/* Stops the leader after it has replicated a forwarded write, but before it can answer. */
static void stop_with_a_forwarded_write(struct machine *leader) {
    Raftkv__V1__Request *put = requests_put(1, 0, 100);

    for (unsigned i = 1; i <= VOTERS; i++)
        machines[i].lanes[LANE_LOG].hangs_until = world_now() + 2 * SECOND;
    put->timeout_ms = 30 * 1000;
    scenario_ask(&machines[leader->number % VOTERS + 1], put, ignore_response);
    requests_free(put);
    scenario_pass(50 * MS);
    node_stop(leader->node, 100, keep_power, NULL);
    machine_turn(leader);
    scenario_pass(500 * MS);
    machine_crash(leader, "it has stopped");
    scenario_pass(15 * SECOND);
}

void scenario_run(void) {
    static void (*const stories[])(struct machine *leader) = {
        change_members_after_an_election,
        remove_the_quickest_follower,
        restart_after_entries_were_replaced,
        stop_with_a_forwarded_write,
    };

    scenario_form_cluster(VOTERS, NULL);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    stories[world_seed() % (sizeof stories / sizeof *stories)](oracle_leader());
    scenario_wait_for(oracle_agree, 60, "the members do not agree afterwards");
}
