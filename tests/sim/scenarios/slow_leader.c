/*
 * Disks of different speeds. A leader whose disk is slower than those of a majority must hand over
 * without failing a request. In every other case it must keep leading. The seed selects the case.
 */
#include <inttypes.h>

#include "network.h"
#include "oracle.h"
#include "raft/member_internal.h"
#include "requests.h"
#include "scenario.h"

enum { FAST = 2 * MS, SLOW = 20 * MS, FAR = 15 * MS, BANDWIDTH = 100 * 1000 * 1000, SAMPLES = 31 };

static struct {
    struct machine *leader; /* the leader at the start of the case */
    uint64_t sync_times[MACHINES_MAX + 1];
    bool noisy, leading_slows, may_fail;
    uint64_t puts, answers;
    uint64_t pause_max;
    uint64_t stall; /* if not 0, the duration of each sync of a leader */
} story;

void scenario_check(void) {
}

static uint64_t draw_sync_time(const struct machine *machine) {
    uint64_t usual = story.sync_times[machine->number];

    if (story.noisy)
        return chance_latency(usual, 50 * usual);
    if (story.stall > 0 && member_is_leader(node_member(machine->node)))
        return story.stall;
    if (story.leading_slows && member_is_leader(node_member(machine->node)))
        return SLOW;
    return chance_between(usual * 9 / 10, usual * 11 / 10);
}

static void configure(struct machine *machine) {
    story.sync_times[machine->number] = FAST;
    machine->state_table_size = 1024 * 1024; /* otherwise writes would wait for merges */
    machine->sync_time = draw_sync_time;
    machine->lanes[LANE_LOG].latency_high = machine->lanes[LANE_STATE].latency_high = 200;
}

/* The n-th machine after the first leader. */
static unsigned follower(unsigned n) {
    return (story.leader->number - 1 + n) % machine_count + 1;
}

static uint64_t term(void) {
    return node_member(story.leader->node)->raft.current_term;
}

/* ---- clients ---- */

static void note_answer(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(!response->error || story.may_fail, "a put fails: %s", response->error->message);
    story.answers++;
}

static void send_put(struct machine *machine) {
    Raftkv__V1__Request *request = requests_put(++story.puts, 0, 16);

    scenario_ask(machine, request, note_answer);
    requests_free(request);
}

static void wait_for_answers(void) {
    while (story.answers < story.puts)
        must(world_step(), "nothing is left to happen");
}

/* Sends puts for `seconds` seconds, at a higher rate while leadership is being transferred. */
static void write_for(unsigned seconds) {
    uint64_t end = world_now() + seconds * (uint64_t)SECOND, due = 0;

    for (; world_now() < end; scenario_pass(MS)) {
        if (world_now() < due && !node_member(story.leader->node)->change)
            continue;
        send_put(&machines[chance_between(1, machine_count)]);
        due = world_now() + chance_between(story.pause_max / 2, story.pause_max);
    }
    wait_for_answers();
}

static int compare_times(const void *a, const void *b) {
    return *(const int *)a - *(const int *)b;
}

static int median_put(void) {
    int times[SAMPLES];

    for (unsigned i = 0; i < SAMPLES; i++) {
        uint64_t start = world_now();

        send_put(&machines[follower(i)]);
        wait_for_answers();
        times[i] = (int)(world_now() - start);
    }
    qsort(times, SAMPLES, sizeof *times, compare_times);
    return times[SAMPLES / 2];
}

static void expect_to_stay(const char *although) {
    uint64_t before = term();

    write_for(40);
    must(term() == before, "leadership moves although %s", although);
}

/* ---- the cases ---- */

static void one_slow_disk(void) {
    uint64_t before = term();
    int healthy = median_put(), now;

    story.sync_times[story.leader->number] = chance_between(3 * FAST, 5 * SLOW);
    write_for(15);
    now = median_put();
    must(2 * now <= 3 * healthy, "a put still takes %d us instead of %d us", now, healthy);
    must(term() == before + 1, "leadership has moved more than once");
    expect_to_stay("only a follower is slow");
}

static void one_follower_avoids(void) {
    member_set_impairment(node_member(machines[follower(1)].node), IMPAIRMENT_AVOIDS, true);
    story.sync_times[follower(1)] = FAST * 3 / 4;
    one_slow_disk();
}

static void noisy_disks(void) {
    story.noisy = true;
    expect_to_stay("the disks are alike");
}

static void no_fast_majority(void) {
    for (unsigned n = 0, last = chance_between(machine_count / 2, machine_count - 1); n <= last;
         n++)
        story.sync_times[follower(n)] = SLOW;
    expect_to_stay("each majority has a slow disk");
}

static void far_site(void) {
    unsigned near = chance_between(1, machine_count / 2 + 1);

    for (unsigned here = 0; here < near; here++)
        for (unsigned there = near; there < machine_count; there++) {
            network_narrow(follower(here), follower(there), BANDWIDTH, FAR);
            network_narrow(follower(there), follower(here), BANDWIDTH, FAR);
        }
    story.sync_times[story.leader->number] = SLOW;
    expect_to_stay("the faster disks are far away");
}

static void bad_links_between_followers(void) {
    bool is_cut = chance_one_in(2);

    for (unsigned a = 1; a < machine_count; a++)
        for (unsigned b = 1; b < machine_count; b++) {
            network_block(follower(a), follower(b), is_cut && a != b);
            network_narrow(follower(a), follower(b), BANDWIDTH, FAR);
        }
    story.sync_times[story.leader->number] = SLOW;
    expect_to_stay("the others hardly reach each other");
}

static void busy_processor(void) {
    story.leader->lanes[LANE_LOG].latency_low = story.leader->lanes[LANE_LOG].latency_high = SLOW;
    story.sync_times[story.leader->number] = FAST + SLOW / 2;
    expect_to_stay("the leader only waits for a CPU");
}

static void short_episode(void) {
    uint64_t before = term();

    story.sync_times[story.leader->number] = SLOW;
    write_for(6);
    story.sync_times[story.leader->number] = FAST;
    write_for(15);
    must(term() == before, "leadership moves although the disk was slow only briefly");
}

/* The alert RaftkvLeaderChangesOften allows five changes in 15 minutes. So the pause between
 * handovers has to survive restarts of the members that have handed over. */
static void every_leader_is_slow(void) {
    uint64_t before = term();

    story.leading_slows = true;
    story.pause_max = 1500 * MS;
    write_for(450);
    for (struct machine *machine = machines + 1; machine <= machines + machine_count; machine++) {
        if (machine == oracle_leader())
            continue;
        machine_crash(machine, "the power fails");
        machine_start(machine);
        scenario_wait_for(oracle_agree, 60, "a restarted member does not catch up");
    }
    write_for(450);
    must(term() - before <= 4, "leadership keeps moving in a circle: %" PRIu64 " times",
         term() - before);
}

static void expect_to_leave_hanging_disk(unsigned seconds) {
    struct machine *leader = oracle_leader();

    leader->lanes[LANE_LOG].hangs_until = world_now() + (seconds + 1) * (uint64_t)SECOND;
    send_put(leader);
    scenario_pass(seconds * (uint64_t)SECOND);
    must(!member_is_leader(node_member(leader->node)), "a pause keeps a leader whose disk hangs");
    wait_for_answers();
}

static void stall_every_leader(uint64_t stall, unsigned hang_seconds) {
    uint64_t before = term();

    story.stall = stall;
    story.may_fail = true;
    for (uint64_t end = world_now() + 900 * (uint64_t)SECOND; world_now() < end;) {
        send_put(&machines[chance_between(1, machine_count)]);
        wait_for_answers();
        scenario_pass(story.pause_max);
    }
    must(term() - before <= 4, "stalls move leadership in a circle: %" PRIu64 " times",
         term() - before);
    story.stall = FAST;
    scenario_pass(2 * stall);
    expect_to_leave_hanging_disk(hang_seconds);
}

static void every_leader_stalls(void) {
    stall_every_leader(chance_between(1300 * MS, 2000 * MS), 7);
}

static void every_leader_stalls_for_long(void) {
    stall_every_leader(chance_between(4 * SECOND, 8 * SECOND), 11);
}

static void slow_down_present_leader(void) {
    story.sync_times[story.leader->number] = FAST;
    story.leader = oracle_leader();
    story.sync_times[story.leader->number] = SLOW;
    write_for(15);
    must(oracle_leader() != story.leader, "a handover that has helped delays the next");
}

/* Whether a majority, without the leader, reports no stall of its disks. */
static bool followers_are_fast(void) {
    unsigned fast = 0;

    for (unsigned n = 1; n <= machine_count; n++) {
        const struct member *member = node_member(machines[n].node);

        fast += !member_is_leader(member) && member->withdrawal.own.disk_delay_ms < SLOW / MS;
    }
    return fast > machine_count / 2;
}

static void stall_present_leader(void) {
    struct machine *stalled;

    /* An earlier leader reports its stall for some seconds after it has ended. */
    for (unsigned seconds = 0; !followers_are_fast(); seconds++) {
        must(seconds < 10, "a member keeps reporting a stall that has ended");
        write_for(1);
    }
    stalled = oracle_leader();
    story.sync_times[stalled->number] = 4 * SECOND;
    send_put(stalled);
    scenario_pass(2 * SECOND);
    must(!member_is_leader(node_member(stalled->node)),
         "a handover that has helped delays the next");
    story.sync_times[stalled->number] = FAST;
    wait_for_answers();
    write_for((unsigned)chance_between(3, 20));
}

static void handover_helps(void) {
    for (unsigned i = 0; i < 4; i++)
        slow_down_present_leader();
    story.sync_times[story.leader->number] = FAST;
    story.may_fail = true;
    for (unsigned i = 0; i < 5; i++)
        stall_present_leader();
}

void scenario_run(void) {
    static void (*const cases[])(void) = {
        every_leader_is_slow,
        one_slow_disk,
        noisy_disks,
        far_site,
        one_follower_avoids,
        no_fast_majority,
        busy_processor,
        short_episode,
        bad_links_between_followers,
        handover_helps,
        every_leader_stalls,
        every_leader_stalls_for_long,
    };

    network_options.delay_high = 200;
    scenario_form_cluster(chance_one_in(3) ? 5 : 3, configure);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    story.leader = oracle_leader();
    story.pause_max = chance_between(50 * MS, 400 * MS);
    cases[world_seed() % (sizeof cases / sizeof *cases)]();
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
}
