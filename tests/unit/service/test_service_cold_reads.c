/* Reads that have to wait for the disk, and the reader lanes that run them. */
#include "tests/support/worlds/service_world.h"

#include <errno.h>

#include "service/core/core.h"
#include "store/state/state_internal.h"

enum { CALLERS = 40 };

static struct caller callers[CALLERS];

static int set_up(void **state) {
    world_setup(state);
    become_leader();
    world.is_cold = true;
    return 0;
}

static int tear_down(void **state) {
    world_teardown(state);
    for (size_t i = 0; i < CALLERS; i++)
        caller_clear(&callers[i]);
    return 0;
}

static bool run_one(enum lane lane) {
    return fake_lane_run(&world.host.lanes[lane]) && fake_lane_finish(&world.host.lanes[lane]);
}

static void run_state_lane(void) {
    while (run_one(LANE_STATE))
        continue;
}

static void ask_gets(size_t first, size_t end) {
    for (size_t i = first; i < end; i++)
        ask(&callers[i], get_request("key", true));
    run_state_lane();
}

static size_t open_views(void) {
    size_t count = 0;

    for (struct list *each = world.state->views.next; each != &world.state->views;
         each = each->next)
        count++;
    return count;
}

static void assert_all_answered(size_t count) {
    fake_host_drain(&world.host);
    for (size_t i = 0; i < count; i++)
        assert_body(&callers[i], RAFTKV__V1__RESPONSE__BODY_GET);
    assert_int_equal(open_views(), 0);
    assert_int_equal(service_take_oldest_pin(world.service), 0);
}

static size_t running(void) {
    return reader_lanes_load(world.reader_lanes)->running;
}

static void a_cached_get_does_not_wait_for_cold_ones(void **state) {
    (void)state;
    ask_gets(0, CALLERS - 1);
    assert_int_equal(world.reads, 0);
    assert_int_equal(running(), world.host.base.reader_lanes);
    assert_int_equal(open_views(), running() + 1);
    assert_true(world.host.lanes[LANE_READERS].first->low_priority);
    world.is_cold = false;
    ask_gets(CALLERS - 1, CALLERS);
    assert_body(&callers[CALLERS - 1], RAFTKV__V1__RESPONSE__BODY_GET);
    world.is_cold = true;
    assert_all_answered(CALLERS);
}

static void large_cold_values_leave_lanes_for_small_ones(void **state) {
    (void)state;
    have_value("key", VALUE_SIZE_MAX / 4);
    ask_gets(0, 3);
    for (size_t i = 0; i < 3; i++) {
        assert_true(run_one(LANE_READERS));
        run_state_lane();
    }
    while (world.service->reads.cold_batches > 0 && run_one(LANE_READERS))
        run_state_lane();
    assert_int_equal(running(), reader_lanes_load(world.reader_lanes)->bulk_lanes);
    assert_false(world.host.lanes[LANE_READERS].first->low_priority);
    have_value("key", 1);
    ask_gets(3, 4);
    assert_int_equal(running(), world.host.base.reader_lanes);
    assert_all_answered(4);
}

static void cold_reads_end_at_their_deadline(void **state) {
    (void)state;
    ask_gets(0, CALLERS);
    pass(REQUEST_TIMEOUT_DEFAULT_MS);
    for (size_t i = 0; i < CALLERS; i++)
        assert_error(&callers[i], ERROR_TIMEOUT);
    assert_int_equal(world.service->reads.cold_count, 0);
}

static void a_stalled_node_refuses_its_cold_reads(void **state) {
    (void)state;
    ask_gets(0, CALLERS);
    world.view.stalled = true;
    service_member_changed(world.service);
    for (size_t i = 0; i < CALLERS; i++)
        assert_error(&callers[i], ERROR_UNAVAILABLE);
}

static void damage_that_a_reader_lane_finds_is_reported(void **state) {
    (void)state;
    world.read_error = -EIO;
    ask_gets(0, 1);
    assert_int_equal(world.state_failures, 0);
    fake_host_drain(&world.host);
    assert_error(&callers[0], ERROR_UNAVAILABLE);
    assert_int_equal(world.state_failures, 1);
}

static void a_job_whose_state_was_replaced_gets_another_view(void **state) {
    (void)state;
    ask_gets(0, 1);
    state_detach_views(world.state);
    assert_true(run_one(LANE_READERS));
    assert_int_equal(world.reads, 0);
    assert_non_null(world.host.lanes[LANE_STATE].first);
    assert_all_answered(1);
}

static void no_view_is_opened_while_a_slow_job_holds_old_tables(void **state) {
    (void)state;
    ask_gets(0, 1);
    for (size_t i = 0; i < 2; i++) {
        have_value("other", 1);
        assert_int_equal(state_flush(world.state), 0);
    }
    ask_gets(1, 2);
    assert_int_equal(running(), 1);
    assert_all_answered(2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_cached_get_does_not_wait_for_cold_ones),
        TEST(large_cold_values_leave_lanes_for_small_ones),
        TEST(cold_reads_end_at_their_deadline),
        TEST(a_stalled_node_refuses_its_cold_reads),
        TEST(damage_that_a_reader_lane_finds_is_reported),
        TEST(a_job_whose_state_was_replaced_gets_another_view),
        TEST(no_view_is_opened_while_a_slow_job_holds_old_tables),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
