/* Linearizable reads on a member that does not lead, and the leader's part in them. */
#include <errno.h>

#include "tests/support/as_root.h"
#include "tests/support/worlds/service_world.h"

static const Raftkv__V1__ReadIndexRequest *index_question(size_t n) {
    assert_true(n < world.sent_count);
    assert_true(world.sent[n].urgent);
    assert_int_equal(world.sent[n].message->body_case,
                     RAFTKV__V1__PEER_MESSAGE__BODY_READ_INDEX_REQUEST);
    return world.sent[n].message->read_index_request;
}

static void answer_index(uint64_t from, uint64_t number, uint64_t index) {
    Raftkv__V1__ReadIndexResponse response = RAFTKV__V1__READ_INDEX_RESPONSE__INIT;

    response.number = number;
    response.index = index;
    service_read_index_response(world.service, from, &response);
    service_flush(world.service);
}

static void apply_up_to(uint64_t index) {
    have_applied(index);
    service_member_changed(world.service);
}

static void assert_read_here(struct caller *caller, uint64_t revision) {
    assert_body(caller, RAFTKV__V1__RESPONSE__BODY_GET);
    assert_int_equal(caller->response->get->revision, revision);
    caller_clear(caller);
}

/* ---- the member that reads ---- */

static void a_follower_reads_its_own_state_at_the_leader_s_read_index(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    assert_int_equal(world.sent_count, 1);
    assert_int_equal(world.sent[0].to, NODE_B);
    assert_int_equal(index_question(0)->term, world.view.term);
    answer_index(NODE_B, index_question(0)->number, 20);
    apply_up_to(19);
    assert_int_equal(run_jobs(), 0);
    apply_up_to(20);
    assert_int_equal(run_jobs(), 1);
    assert_read_here(&caller, 20);
}

static void one_question_is_for_all_reads_that_have_gathered(void **state) {
    struct caller callers[9] = {0};

    (void)state;
    follow(NODE_B);
    for (size_t i = 0; i < 9; i++)
        ask(&callers[i], get_request("key", false));
    assert_int_equal(world.sent_count, 1); /* only for the first read; the others came later */
    answer_index(NODE_B, index_question(0)->number, 18);
    run_jobs();
    assert_int_equal(callers[0].answers, 1);
    assert_int_equal(callers[1].answers, 0);
    assert_int_equal(world.sent_count, 2);
    answer_index(NODE_B, index_question(1)->number, 18);
    assert_int_equal(run_jobs(), 1);
    assert_int_equal(world.sent_count, 2);
    for (size_t i = 0; i < 9; i++)
        assert_read_here(&callers[i], 18);
}

static void the_reads_of_one_turn_share_the_first_question(void **state) {
    struct caller callers[3] = {0};

    (void)state;
    follow(NODE_B);
    for (size_t i = 0; i < 3; i++)
        handle_as_root(world.service, get_request("key", false), caller_reply, &callers[i]);
    service_flush(world.service);
    answer_index(NODE_B, index_question(0)->number, 18);
    assert_int_equal(run_jobs(), 1);
    assert_int_equal(world.sent_count, 1);
    for (size_t i = 0; i < 3; i++)
        assert_read_here(&callers[i], 18);
}

static void a_question_that_is_lost_is_repeated(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    pass(50);
    assert_int_equal(world.sent_count, 2);
    assert_int_equal(index_question(1)->number, index_question(0)->number);
    answer_index(NODE_B, index_question(0)->number, 18);
    answer_index(NODE_B, index_question(0)->number, 18); /* answers the repeated request */
    run_jobs();
    assert_read_here(&caller, 18);
}

static void another_leader_is_asked_anew(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    follow(NODE_C);
    assert_int_equal(world.sent_count, 2);
    assert_int_equal(world.sent[1].to, NODE_C);
    answer_index(NODE_B, index_question(0)->number, 18);
    answer_index(NODE_B, index_question(1)->number, 18);
    answer_index(NODE_C, index_question(0)->number, 18);
    assert_int_equal(run_jobs(), 0);
    answer_index(NODE_C, index_question(1)->number, 18);
    run_jobs();
    assert_read_here(&caller, 18);
}

static void without_a_leader_a_read_ends_at_its_deadline(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    follow(0);
    pass(20000);
    assert_error(&caller, ERROR_NO_LEADER);
    caller_clear(&caller);
}

static void a_new_leader_carries_out_the_reads_for_which_it_had_asked(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    become_leader();
    assert_int_equal(world.proposed_count, 1);
    apply_proposal(22, false);
    run_jobs();
    assert_read_here(&caller, 18);
}

static void assert_forwarded(struct caller *caller, size_t sent) {
    assert_int_equal(world.sent_count, sent + 1);
    answer_question_with_error(NODE_B, question(sent)->forward_id, ERROR_NOT_FOUND);
    assert_error(caller, ERROR_NOT_FOUND);
    caller_clear(caller);
}

static void the_leader_answers_for_a_member_that_is_far_behind(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    answer_index(NODE_B, index_question(0)->number, 18 + 1025);
    assert_forwarded(&caller, 1);
}

static void the_leader_answers_for_a_member_whose_state_does_not_come_on(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    ask(&caller, get_request("key", false));
    answer_index(NODE_B, index_question(0)->number, 19);
    for (int i = 0; i < 3; i++)
        pass(50);
    assert_int_equal(world.sent_count, 1);
    pass(50);
    assert_forwarded(&caller, 1);
}

static void the_leader_answers_for_a_member_that_can_t_read_its_state(void **state) {
    struct caller caller = {0};

    (void)state;
    follow(NODE_B);
    world.read_error = -ENOSPC;
    ask(&caller, get_request("key", false));
    answer_index(NODE_B, index_question(0)->number, 18);
    run_jobs();
    assert_forwarded(&caller, 1);
}

static void members_and_writes_are_still_forwarded(void **state) {
    struct caller members = {0}, write = {0};

    (void)state;
    follow(NODE_B);
    ask(&members, members_request(false));
    ask(&write, put_request("key", "value"));
    assert_int_equal(question(0)->request->body_case, RAFTKV__V1__REQUEST__BODY_MEMBERS);
    assert_int_equal(question(1)->request->body_case, RAFTKV__V1__REQUEST__BODY_PUT);
    pass(20000);
    caller_clear(&members);
    caller_clear(&write);
}

/* ---- the leader ---- */

static void ask_leader(uint64_t from, uint64_t number) {
    Raftkv__V1__ReadIndexRequest request = RAFTKV__V1__READ_INDEX_REQUEST__INIT;

    request.number = number;
    request.term = world.view.term;
    service_read_index_request(world.service, from, &request);
}

static void assert_index_sent(size_t n, uint64_t to, uint64_t number, uint64_t index) {
    assert_true(n < world.sent_count);
    assert_int_equal(world.sent[n].to, to);
    assert_int_equal(world.sent[n].message->body_case,
                     RAFTKV__V1__PEER_MESSAGE__BODY_READ_INDEX_RESPONSE);
    assert_int_equal(world.sent[n].message->read_index_response->number, number);
    assert_int_equal(world.sent[n].message->read_index_response->index, index);
}

static void one_round_is_for_the_reads_of_all_members(void **state) {
    struct caller caller = {0};

    (void)state;
    become_leader();
    ask_leader(NODE_B, 7);
    assert_int_equal(world.proposed_count, 1);
    ask_leader(NODE_B, 7); /* a repeated request */
    ask_leader(NODE_C, 8); /* this request and the next are too late for the first round */
    ask(&caller, get_request("key", false));
    assert_int_equal(world.sent_count, 0);
    world.view.commit_index = 21;
    apply_proposal(0, false);
    assert_int_equal(world.sent_count, 1);
    assert_index_sent(0, NODE_B, 7, 20);
    assert_int_equal(world.proposed_count, 1);
    apply_proposal(0, false);
    assert_int_equal(world.sent_count, 2);
    assert_index_sent(1, NODE_C, 8, 21);
    assert_int_equal(world.proposed_count, 0);
    run_jobs();
    assert_read_here(&caller, 18);
}

static void a_question_that_makes_a_majority_needs_no_round(void **state) {
    (void)state;
    become_leader();
    world.needs_no_round = true;
    ask_leader(NODE_B, 7);
    assert_int_equal(world.proposed_count, 0);
    assert_index_sent(0, NODE_B, 7, 20);
}

static void only_a_leader_that_still_leads_answers(void **state) {
    (void)state;
    follow(NODE_C);
    ask_leader(NODE_B, 7);
    become_leader();
    ask_leader(NODE_B, 8);
    follow(NODE_C);
    fail_proposal(ERROR_NOT_LEADER, false);
    assert_int_equal(world.sent_count + world.proposed_count, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_follower_reads_its_own_state_at_the_leader_s_read_index),
        TEST(one_question_is_for_all_reads_that_have_gathered),
        TEST(the_reads_of_one_turn_share_the_first_question),
        TEST(a_question_that_is_lost_is_repeated),
        TEST(another_leader_is_asked_anew),
        TEST(without_a_leader_a_read_ends_at_its_deadline),
        TEST(a_new_leader_carries_out_the_reads_for_which_it_had_asked),
        TEST(the_leader_answers_for_a_member_that_is_far_behind),
        TEST(the_leader_answers_for_a_member_whose_state_does_not_come_on),
        TEST(the_leader_answers_for_a_member_that_can_t_read_its_state),
        TEST(members_and_writes_are_still_forwarded),
        TEST(one_round_is_for_the_reads_of_all_members),
        TEST(a_question_that_makes_a_majority_needs_no_round),
        TEST(only_a_leader_that_still_leads_answers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
