/* Leadership is transferred to a voter that responds, and a transfer to a lost voter ends early. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/support/worlds/member_world.h"

static struct world_change change;
static uint64_t silent;

static int tear_down(void **state) {
    (void)state;
    world_stop();
    change = (struct world_change){0};
    return 0;
}

static bool change_is_done(void) {
    return change.done;
}

/* Drops the silent member's messages. Its links stay up, as they do for a while after a power
 * failure. */
static bool lose_those_of_the_silent(const struct world_message *message,
                                     const Raftkv__V1__PeerMessage *peer) {
    (void)peer;
    return message->from != silent && message->to != silent;
}

static void leadership_goes_to_a_voter_that_answers_now(void **state) {
    uint64_t leader = world_leader();

    (void)state;
    world_pass(500);
    silent = world_other_than(leader); /* both followers have the same entries */
    world.filter = lose_those_of_the_silent;
    world_pass(400);
    world_change(leader, &change, CHANGE_TRANSFER, "");
    assert_true(world_run(change_is_done, 300));
    assert_true(change.succeeded);
    assert_int_equal(world_node(6 - leader - silent)->identity.name[4], change.leader[4]);
}

static void a_transfer_ends_when_the_link_to_its_target_breaks(void **state) {
    uint64_t leader = world_leader(), target = world_other_than(leader);

    (void)state;
    world_pass(500);
    world_node(target)->cut = true;
    world_change(leader, &change, CHANGE_TRANSFER, world_node(target)->identity.name);
    assert_true(world_run(change_is_done, 100));
    assert_int_equal(change.failure.code, ERROR_TIMEOUT);
    assert_int_equal(world_leader(), leader);
}

static void another_voter_takes_over_when_the_first_one_is_lost(void **state) {
    uint64_t leader = world_leader();

    (void)state;
    world_pass(500);
    silent = world_other_than(leader);
    world.filter = lose_those_of_the_silent;
    world_change(leader, &change, CHANGE_TRANSFER, "");
    world_pass(100);
    assert_false(change.done);
    world_node(silent)->cut = true;
    assert_true(world_run(change_is_done, 300));
    assert_true(change.succeeded);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, world_setup_three, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(leadership_goes_to_a_voter_that_answers_now),
        TEST(a_transfer_ends_when_the_link_to_its_target_breaks),
        TEST(another_voter_takes_over_when_the_first_one_is_lost),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
