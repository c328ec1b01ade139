/*
 * A follower stores entries sooner than the others, but is seconds behind in applying them. However
 * leadership changes, writes must not wait for that member, unless no other can lead. The seed
 * selects the case.
 */
#include "network.h"
#include "oracle.h"
#include "proto/requests.h"
#include "raft/member_internal.h"
#include "requests.h"
#include "scenario.h"

enum {
    FAST_SYNC = 2 * MS,
    USUAL_SYNC = 20 * MS,
    SLOW_SYNC = 100 * MS,
    SLOW_APPLY = 400 * MS,                 /* too short for the alarm of a slow disk */
    LARGE_VALUE = APPLY_BYTES_MAX / 2 + 1, /* each is applied alone */
    PROMPTLY = 900 * MS,                   /* less than an election timeout */
};

static struct {
    struct machine *leader, *laggard; /* their roles at the start of the case */
    bool leader_is_slow, laggard_may_lead;
    uint64_t puts;
    bool is_answered;
    Raftkv__V1__ErrorCode error;
} story;

static bool leads(const struct machine *machine) {
    return machine->node && member_is_leader(node_member(machine->node));
}

void scenario_check(void) {
    must(!story.laggard || story.laggard_may_lead || !leads(story.laggard),
         "the member with a backlog leads, although another could");
}

static uint64_t sync_time(const struct machine *machine) {
    if (machine == story.laggard)
        return FAST_SYNC;
    return machine == story.leader && story.leader_is_slow ? SLOW_SYNC : USUAL_SYNC;
}

static void configure(struct machine *machine) {
    machine->sync_time = sync_time;
    machine->log_file_size = machine->state_file_size = machine->state_table_size = 16 << 20;
    machine->lanes[LANE_LOG].latency_high = machine->lanes[LANE_STATE].latency_high = 200;
}

static void slow_down(struct machine *machine) {
    machine->lanes[LANE_STATE].latency_low = machine->lanes[LANE_STATE].latency_high = SLOW_APPLY;
}

/* ---- clients ---- */

static void put(size_t size) {
    uint64_t start = world_now();

    scenario_complete(requests_put(++story.puts, 0, size));
    must(world_now() - start < PROMPTLY, "a put waits for the member with a backlog");
}

/* Writes entries that the laggard needs about `seconds` to apply. When this returns, the backlog is
 * still too recent to make a member unready. */
static void build_backlog(unsigned seconds) {
    for (unsigned i = 0; i < seconds * SECOND / SLOW_APPLY; i++)
        put(LARGE_VALUE);
    scenario_pass(2 * SECOND);
}

static void build_backlog_on_all_followers(void) {
    story.laggard_may_lead = true;
    for (unsigned i = 1; i <= machine_count; i++)
        if (&machines[i] != story.leader)
            slow_down(&machines[i]);
    build_backlog(7);
}

/* Makes the laggard the follower with the longest log, for a moment. */
static void let_laggard_store_first(void) {
    scenario_write();
    scenario_pass(USUAL_SYNC / 2);
}

static void note_answer(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    story.is_answered = true;
    story.error = response->error ? response->error->code : 0;
}

static bool is_answered(void) {
    return story.is_answered;
}

static void ask(Raftkv__V1__Request *request, unsigned seconds) {
    story.is_answered = false;
    request->timeout_ms = seconds * 1000;
    scenario_ask(story.leader, request, note_answer);
}

static void ask_for_transfer(char *name, unsigned seconds) {
    Raftkv__V1__TransferLeadershipRequest body;

    raftkv__v1__transfer_leadership_request__init(&body);
    body.name = name ?: body.name;
    ask(REQUEST_OF(TRANSFER_LEADERSHIP, transfer_leadership, &body), seconds);
}

static void ask_for_demotion(void) {
    Raftkv__V1__DemoteVoterRequest body;

    raftkv__v1__demote_voter_request__init(&body);
    body.name = story.leader->name;
    ask(REQUEST_OF(DEMOTE_VOTER, demote_voter, &body), 30);
}

/* Pauses the leader instead of crashing it: all followers notice a pause at the same time, whereas
 * a crash closes only some links. The followers' early election ends within PROMPTLY after this
 * returns. */
static void lose_leader(void) {
    machine_pause(story.leader, 60 * SECOND);
    scenario_pass(700 * MS);
}

static void expect_other_to_serve(void) {
    scenario_pass(PROMPTLY);
    must(oracle_leader() && oracle_leader() != story.leader, "no other member has taken over");
    put(16);
}

static void expect_any_other_to_lead(void) {
    bool has_moved = false;

    scenario_pass(PROMPTLY);
    for (unsigned i = 1; i <= machine_count; i++)
        has_moved |= &machines[i] != story.leader && leads(&machines[i]);
    must(has_moved, "no member with a backlog takes over, although no other can");
}

/* ---- another member can serve ---- */

static void transfer_without_name(void) {
    build_backlog(7);
    let_laggard_store_first();
    ask_for_transfer(NULL, 5);
    expect_other_to_serve();
}

static void leader_stops(void) {
    build_backlog(7);
    let_laggard_store_first();
    machine_stop(story.leader);
    expect_other_to_serve();
}

static void leader_is_demoted(void) {
    build_backlog(7);
    ask_for_demotion();
    expect_other_to_serve();
}

static void leader_withdraws(void) {
    build_backlog(7);
    let_laggard_store_first();
    member_set_impairment(node_member(story.leader->node), IMPAIRMENT_AVOIDS, true);
    machine_turn(story.leader);
    expect_other_to_serve();
}

static void leader_has_slower_disk(void) {
    build_backlog(18);
    story.leader_is_slow = true;
    for (unsigned i = 0; i < 60 && leads(story.leader); i++) {
        put(16);
        scenario_pass(150 * MS);
    }
    expect_other_to_serve();
}

static void leader_is_lost(void) {
    build_backlog(7);
    lose_leader();
    expect_other_to_serve();
}

static void only_laggard_has_last_entry(void) {
    build_backlog(7);
    story.laggard_may_lead = true;
    for (unsigned i = 1; i <= machine_count; i++)
        network_block(story.leader->number, i, &machines[i] != story.laggard);
    let_laggard_store_first();
    lose_leader();
    expect_other_to_serve();
}

static void backlog_is_too_young_to_be_reported(void) {
    story.laggard_may_lead = true;
    for (unsigned i = 0; i < 20; i++)
        put(LARGE_VALUE);
    scenario_pass(200 * MS);
    ask_for_transfer(story.laggard->name, 5);
    scenario_pass(SECOND);
    expect_other_to_serve();
}

static void laggard_is_named(void) {
    build_backlog(7);
    ask_for_transfer(story.laggard->name, 2);
    while (!story.is_answered)
        put(16);
    must(story.error == RAFTKV__V1__ERROR_CODE__ERROR_CODE_TIMEOUT,
         "the transfer ends with code %d", story.error);
    scenario_pass(200 * MS);
    story.laggard_may_lead = true;
    ask_for_transfer(story.laggard->name, 10);
    scenario_wait_for(is_answered, 11, "the transfer gets no answer");
    must(story.error == 0 && leads(story.laggard), "a member that has caught up may not lead");
}

/* ---- no other member can serve ---- */

static void all_lag_at_demotion(void) {
    build_backlog_on_all_followers();
    ask_for_demotion();
    expect_any_other_to_lead();
    for (; !story.is_answered; scenario_pass(MS))
        must(!leads(story.leader), "the leader that is to be demoted gets leadership back");
    must(story.error == 0, "the demotion ends with code %d", story.error);
}

static void all_lag_at_named_transfer(void) {
    build_backlog_on_all_followers();
    ask_for_transfer(story.laggard->name, 5);
    expect_any_other_to_lead();
}

static void all_lag_at_election(void) {
    build_backlog_on_all_followers();
    lose_leader();
    expect_any_other_to_lead();
}

void scenario_run(void) {
    static void (*const cases[])(void) = {
        all_lag_at_election,
        transfer_without_name,
        leader_stops,
        leader_is_demoted,
        leader_withdraws,
        leader_has_slower_disk,
        leader_is_lost,
        only_laggard_has_last_entry,
        backlog_is_too_young_to_be_reported,
        laggard_is_named,
        all_lag_at_demotion,
        all_lag_at_named_transfer,
    };

    network_options.delay_high = 200;
    scenario_form_cluster(chance_one_in(4) ? 5 : 3, configure);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    story.leader = oracle_leader();
    story.laggard = &machines[story.leader->number % machine_count + 1];
    slow_down(story.laggard);
    cases[world_seed() % (sizeof cases / sizeof *cases)]();
}
