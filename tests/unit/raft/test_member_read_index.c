/* How a leader confirms its leadership, for its own reads and for those of other members. */
#include "tests/support/worlds/member_world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct world_proposal proposal;
static struct proposal confirmation;
static unsigned confirmed, refused;

static bool proposal_is_done(void) {
    return proposal.done;
}

static void count(struct proposal *ended, const struct failure *failure, const void *result) {
    (void)ended, (void)result;
    confirmed += !failure;
    refused += failure && failure->code == ERROR_NOT_LEADER;
}

static void start(unsigned voters) {
    world_start(voters, voters);
    assert_true(world_run(world_has_leader, 10000));
    confirmation = (struct proposal){.done = count};
    confirmed = refused = 0;
}

static void a_leader_that_is_cut_off_confirms_nothing(void **state) {
    struct world_node *leader;

    (void)state;
    start(3);
    leader = world_node(world_leader());
    leader->cut = true;
    member_confirm(leader->member, &confirmation);
    world_pass(10 * ELECTION_MS);
    assert_int_equal(confirmed, 0);
    assert_int_equal(refused, 1);
}

static void a_confirmation_gives_the_index_that_was_committed_when_it_began(void **state) {
    struct member *leader;

    (void)state;
    start(5);
    leader = world_node(world_leader())->member;
    world_propose(world_leader(), &proposal);
    assert_true(world_run(proposal_is_done, 1000));
    member_confirm(leader, &confirmation);
    world_pass(1);
    assert_int_equal(confirmed, 1);
    assert_int_equal(confirmation.index, proposal.proposal.index);
}

static void the_quickest_voter_is_asked_first_and_the_others_soon_after(void **state) {
    struct member *leader;

    (void)state;
    start(3);
    leader = world_node(world_leader())->member;
    member_confirm(leader, &confirmation);
    member_flush(leader);
    world_settle();
    assert_int_equal(confirmed, 1);

    world_node(leader->confirmation.voters.ids[0])->cut = true;
    member_confirm(leader, &confirmation);
    member_flush(leader);
    world_settle();
    assert_int_equal(confirmed, 1);
    assert_true(member_deadline(leader) <= member_now(leader) + 2);
    world_pass(2);
    assert_int_equal(confirmed, 2);
}

static void one_of_three_voters_confirms_the_term_by_asking(void **state) {
    const struct member *leader;
    uint64_t asking, term;

    (void)state;
    start(3);
    leader = world_node(world_leader())->member;
    asking = world_other_than(leader->id);
    term = leader->raft.current_term;
    assert_int_equal(member_read_index(leader, asking, term), leader->commit_index);
    assert_int_equal(member_read_index(leader, asking, term - 1), 0);
    assert_int_equal(member_read_index(leader, asking, term + 1), 0);
    assert_int_equal(member_read_index(leader, 77, term), 0); /* 77 is not a voter */
    assert_int_equal(member_read_index(world_node(asking)->member, leader->id, term), 0);
}

static void one_of_five_voters_is_not_enough(void **state) {
    const struct member *leader;

    (void)state;
    start(5);
    leader = world_node(world_leader())->member;
    assert_int_equal(
        member_read_index(leader, world_other_than(leader->id), leader->raft.current_term), 0);
}

static void a_follower_that_asks_need_not_wait_for_the_next_heartbeat(void **state) {
    struct world_node *follower;
    uint64_t leader;

    (void)state;
    start(3);
    leader = world_leader();
    follower = world_node(world_other_than(leader));
    for (int i = 0; i < 20; i++) { /* a stream of writes, whose commits are not announced */
        world_propose(leader, &proposal);
        world_settle();
    }
    assert_true(proposal.applied);
    assert_true(follower->applied < proposal.proposal.index);
    member_send_commit_index(world_node(leader)->member, follower->identity.member_id);
    world_settle();
    assert_int_equal(follower->applied, proposal.proposal.index);
}

static void followers_learn_of_a_commit_without_a_heartbeat(void **state) {
    uint64_t leader;

    (void)state;
    start(3);
    leader = world_leader();
    for (int i = 0; i < 3; i++) { /* several writes, because one may coincide with a heartbeat */
        world_propose(leader, &proposal);
        world_settle();
        world_pass(10);
        assert_int_equal(world_node(world_other_than(leader))->applied, proposal.proposal.index);
    }
}

/* Writes once. Returns whether the follower has learnt of the commit without any delay. */
static bool write_reaches(const struct world_node *follower) {
    world_propose(world_leader(), &proposal);
    world_settle();
    assert_true(proposal.applied);
    return follower->applied == proposal.proposal.index;
}

static unsigned announcements_in_stream(const struct world_node *follower, unsigned writes) {
    unsigned announced = 0;

    for (unsigned i = 0; i < writes; i++)
        announced += write_reaches(follower);
    world_pass(10);
    return announced;
}

static void a_writer_that_awaits_its_events_is_rarely_delayed_and_streams_stay_cheap(void **) {
    const struct world_node *follower;
    unsigned delays = 0;

    start(3);
    world_pass(20);
    follower = world_node(world_other_than(world_leader()));
    for (unsigned i = 0; i < 1000; i++) {
        if (write_reaches(follower))
            continue;
        delays++;
        world_pass(10);
    }
    assert_in_range(delays, 1, 5);
    world_pass(10);
    for (unsigned writes = 10; writes <= 100; writes += 30)
        assert_int_equal(announcements_in_stream(follower, writes), 8);
}

static void a_busy_leader_holds_a_small_submission_back_for_a_moment(void **state) {
    static struct world_proposal under_way[2];
    struct world_node *leader;
    unsigned writes;

    (void)state;
    start(3);
    leader = world_node(world_leader());
    leader->hold_applies = true;
    writes = leader->writes;
    for (unsigned i = 0; i < 2; i++) {
        world_propose(world_leader(), &under_way[i]);
        world_settle();
        world_pass(2);
        assert_int_equal(leader->writes, ++writes);
    }
    world_propose(world_leader(), &proposal);
    world_settle();
    assert_int_equal(leader->writes, writes);
    world_pass(10);
    assert_int_equal(leader->writes, writes + 1);
    leader->hold_applies = false;
    assert_true(world_run(proposal_is_done, 100));
}

static void after_a_pause_even_a_slower_follower_applies_without_delay(void **state) {
    struct world_node *follower;

    (void)state;
    start(3);
    world_pass(20);
    follower = world_node(world_other_than(world_leader()));
    follower->hold_writes = true;
    world_propose(world_leader(), &proposal);
    world_settle();
    follower->hold_writes = false;
    world_settle();
    assert_int_equal(follower->applied, proposal.proposal.index);
}

static void receive_parts(uint64_t from, uint64_t ms) {
    for (uint64_t end = world.now + ms; world.now < end; world_pass(HEARTBEAT_MS / 2))
        for (uint64_t id = 1; id <= 3; id++)
            if (id != from)
                member_receive_part(world_node(id)->member, from);
}

static bool silence_leader(const struct world_message *message,
                           const Raftkv__V1__PeerMessage *peer) {
    (void)peer;
    return message->from != world_leader();
}

static void parts_of_a_message_keep_the_leader_but_confirm_and_report_nothing(void **state) {
    const struct member *follower;
    struct leader_log before;
    uint64_t leader;

    (void)state;
    start(3);
    world_pass(ELECTION_MS);
    leader = world_leader();
    follower = world_node(world_other_than(leader))->member;
    before = follower->leader_log;
    world.filter = silence_leader;
    member_confirm(world_node(leader)->member, &confirmation);
    receive_parts(leader, 5 * ELECTION_MS);
    assert_int_equal(confirmed + refused, 0);
    assert_memory_equal(&follower->leader_log, &before, sizeof before);
    world.filter = NULL;
    world_pass(HEARTBEAT_MS);
    assert_int_equal(confirmed, 1);
}

static bool hears_all(struct host *host, uint64_t id) {
    (void)host, (void)id;
    return true;
}

static void parts_from_a_dead_leader_do_not_delay_the_election(void **state) {
    uint64_t leader = world_start_stable(3);

    (void)state;
    world_crash(leader);
    for (uint64_t id = 1; id <= 3; id++)
        world_node(id)->host.base.hears = hears_all;
    receive_parts(leader, 3 * ELECTION_MS / 2);
    assert_true(world_has_leader());
}

static void answers_of_many_former_members_neither_confirm_nor_block_a_round(void **state) {
    Raftkv__V1__TermConfirmed answer = RAFTKV__V1__TERM_CONFIRMED__INIT;
    struct world_node *leader;

    (void)state;
    start(3);
    leader = world_node(world_leader());
    leader->cut = true;
    member_confirm(leader->member, &confirmation);
    answer.term = confirmation.term;
    answer.round = leader->member->confirmation.round;
    for (uint64_t i = 0; i < MEMBERS_MAX; i++)
        confirm_answered(leader->member, 100 + i, &answer);
    world_pass(1);
    assert_int_equal(confirmed, 0);
    leader->cut = false;
    world_pass(HEARTBEAT_MS);
    assert_int_equal(confirmed, 1);
}

#define TEST(name) cmocka_unit_test_teardown(name, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_leader_that_is_cut_off_confirms_nothing),
        TEST(parts_of_a_message_keep_the_leader_but_confirm_and_report_nothing),
        TEST(parts_from_a_dead_leader_do_not_delay_the_election),
        TEST(after_a_pause_even_a_slower_follower_applies_without_delay),
        TEST(a_confirmation_gives_the_index_that_was_committed_when_it_began),
        TEST(the_quickest_voter_is_asked_first_and_the_others_soon_after),
        TEST(one_of_three_voters_confirms_the_term_by_asking),
        TEST(one_of_five_voters_is_not_enough),
        TEST(followers_learn_of_a_commit_without_a_heartbeat),
        TEST(a_writer_that_awaits_its_events_is_rarely_delayed_and_streams_stay_cheap),
        TEST(a_busy_leader_holds_a_small_submission_back_for_a_moment),
        TEST(a_follower_that_asks_need_not_wait_for_the_next_heartbeat),
        TEST(answers_of_many_former_members_neither_confirm_nor_block_a_round),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
