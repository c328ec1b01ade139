/*
 * A cluster grows from one member to at most five, by reservations as etcd's MemberAdd makes them,
 * with crashes, pauses and partitions. Nodes also start too early, die while they are added, and
 * lose their disks. Each reservation must admit one data directory, and must never make the cluster
 * lose its quorum. In some runs, nodes change their names at each start, and take the names of
 * other nodes.
 */
#include "network.h"
#include "oracle.h"
#include "raft/effects.h"
#include "scenario.h"

#define ACTION(name) RAFTKV__V1__MEMBER_ACTION__MEMBER_ACTION_##name

enum { FILLS_MAX = 32 };

static struct {
    struct machine *newcomer;
    bool as_learner;
    uint64_t committed; /* before the write that is awaited */
    struct {
        uint64_t reservation, member;
    } fills[FILLS_MAX];
    size_t fill_count;
} story;

static void check_fill(const struct server *server) {
    must(server->reservation_id != 0, "%s has joined without a reservation", server->name);
    for (size_t i = 0; i < story.fill_count; i++)
        if (story.fills[i].reservation == server->reservation_id) {
            must(story.fills[i].member == server->id, "%s has filled a reservation a second time",
                 server->name);
            return;
        }
    must(story.fill_count < FILLS_MAX, "reservations are filled without end");
    story.fills[story.fill_count].reservation = server->reservation_id;
    story.fills[story.fill_count++].member = server->id;
}

void scenario_check(void) {
    for (unsigned i = 2; i <= machine_count; i++)
        if (scenario_own_server(&machines[i]))
            check_fill(scenario_own_server(&machines[i]));
}

/* ---- the administrator ---- */

static const struct server *find_newcomer(const struct configuration *configuration) {
    for (size_t i = 0; i < configuration->count; i++)
        if (strcmp(configuration->servers[i].peer_address, story.newcomer->address) == 0)
            return &configuration->servers[i];
    return NULL;
}

static const struct server *newcomer_at_leader(void) {
    return oracle_leader() ? find_newcomer(member_configuration(node_member(oracle_leader()->node)))
                           : NULL;
}

static void answered(void *data, const Raftkv__V1__Response *response) {
    const char *error = response->error ? response->error->message : "done";

    (void)data;
    remark("change-member: %s", error);
}

/* Requests a membership change through any member, without waiting for the outcome. */
static void change(Raftkv__V1__MemberAction action, uint64_t id) {
    struct machine *machine = &machines[chance_between(1, machine_count)];
    Raftkv__V1__ChangeMemberRequest body;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    raftkv__v1__change_member_request__init(&body);
    body.action = action;
    body.id = id;
    if (id == 0)
        body.peer_address = story.newcomer->address;
    request.body_case = RAFTKV__V1__REQUEST__BODY_CHANGE_MEMBER;
    request.change_member = &body;
    request.timeout_ms = 2000;
    if (machine_up(machine) && scenario_own_server(machine))
        scenario_ask(machine, &request, answered);
}

/* This function and the next two are conditions to wait for. While one is false, it also sends the
 * request that makes it true. */
static bool is_reserved(void) {
    if (newcomer_at_leader())
        return true;
    change(story.as_learner ? ACTION(RESERVE_NONVOTER) : ACTION(RESERVE_VOTER), 0);
    return false;
}

static bool is_voter(void) {
    const struct server *server = is_reserved() ? newcomer_at_leader() : NULL;

    if (server && server->role == MEMBER_VOTER)
        return true;
    if (server && story.as_learner)
        change(ACTION(PROMOTE), server_public_id(server));
    return false;
}

static bool is_removed(void) {
    if (!newcomer_at_leader())
        return oracle_leader();
    change(ACTION(REMOVE), server_public_id(newcomer_at_leader()));
    return false;
}

/* ---- the steps ---- */

static bool has_committed(void) {
    scenario_write();
    return oracle_committed() > story.committed;
}

static void expect_quorum(const char *complaint) {
    story.committed = oracle_committed() + 5;
    scenario_wait_for(has_committed, 15, complaint);
}

static void start_newcomer(void) {
    scenario_start_at[story.newcomer->number] = 0;
    scenario_start_those_due();
}

static bool is_being_filled(void) {
    struct configuration newest;

    if (!oracle_leader())
        return false;
    member_peers(node_member(oracle_leader()->node), &newest);
    return find_newcomer(&newest) && !server_is_vacant(find_newcomer(&newest));
}

/* Crashes the new node after it has answered the leader, but before it has received any entry. */
static void kill_while_it_is_added(void) {
    uint64_t deadline = world_now() + 60 * SECOND;

    scenario_wait_for(is_reserved, 60, "no reservation is made");
    expect_quorum("a reservation has cost the quorum");
    start_newcomer();
    while (!is_being_filled())
        must(world_step() && world_now() < deadline, "a reservation is not filled");
    machine_crash(story.newcomer, "the power fails");
    scenario_start_at[story.newcomer->number] = UINT64_MAX;
    expect_quorum("a node that died while it was added has cost the quorum");
}

static void add_with_faults(void) {
    uint64_t end = world_now() + chance_between(1, 12) * SECOND;
    uint64_t rarity = chance_latency(5, 100);

    scenario_start_at[story.newcomer->number] = world_now() + chance_below(2 * SECOND);
    while (world_now() < end) {
        scenario_start_those_due();
        if (chance_one_in(rarity))
            scenario_inject_fault();
        if (chance_one_in(20))
            scenario_write();
        if (chance_one_in(10) && is_voter())
            break;
        scenario_pass(20 * MS);
    }
    scenario_heal();
    scenario_wait_for(is_voter, 300, "a node with a reservation does not become a voter");
    scenario_wait_for(oracle_agree, 120, "the members do not agree");
}

static void replace_wiped(void) {
    machine_wipe(story.newcomer);
    start_newcomer();
    scenario_pass(10 * SECOND);
    must(!scenario_own_server(story.newcomer), "%s has joined by itself after the loss of its disk",
         story.newcomer->name);
    scenario_wait_for(is_removed, 60, "a member that lost its disk cannot be removed");
    add_with_faults();
}

void scenario_run(void) {
    bool changes_names = chance_one_in(2);

    machine_count = (unsigned)chance_between(2, 5);
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].joins = true;
        machines[i].changes_name = changes_names;
        machines[i].allow_join = chance_one_in(2) ? JOIN_NO : JOIN_ASK;
        machines[i].snapshot_entries = machines[i].trailing_entries = chance_between(2, 30);
        scenario_start_at[i] = i == 1 ? 0 : UINT64_MAX;
    }
    for (unsigned i = 2; i <= machine_count; i++) {
        story.newcomer = &machines[i];
        story.as_learner = chance_one_in(2);
        if (chance_one_in(3))
            kill_while_it_is_added();
        add_with_faults();
    }
    if (machine_count > 2 && chance_one_in(2)) {
        story.newcomer = &machines[chance_between(2, machine_count)];
        replace_wiped();
    }
}
