/* When a node flushes what it has applied, and what waits for that. */
#include <sys/param.h>

#include "tests/support/worlds/node_world.h"
#include "store/state/state_internal.h"

enum { VALUE_SIZE = 1000, PUTS_MAX = 20000 };

static int start(void **state) {
    (void)state;
    world_start(1);
    world_pass(2000);
    return 0;
}

static struct state_backlog backlog(void) {
    return state_get_backlog(world_node(1)->state);
}

static bool all_is_flushed(void) {
    return backlog().durable_index == world_applied(1);
}

static bool is_answered(void) {
    return world_answer() >= 0;
}

static bool serves(void) {
    return world_leader() == 1;
}

static void writes_are_flushed_when_they_pause(void **state) {
    (void)state;
    world_fill(0, 3, VALUE_SIZE);
    assert_false(world_run(all_is_flushed, 500));
    assert_true(world_run(all_is_flushed, 1000));
}

static void writes_that_never_pause_are_flushed_too(void **state) {
    uint64_t before = backlog().durable_index;
    unsigned half_seconds = 0;

    (void)state;
    for (; backlog().durable_index == before && half_seconds < 100; half_seconds++) {
        world_fill(0, 1, 1);
        world_pass(500);
    }
    assert_in_range(half_seconds, 50, 62);
}

static void a_log_compaction_flushes_at_once(void **state) {
    uint64_t begun;

    (void)state;
    world_fill(0, 3, VALUE_SIZE);
    begun = world.now;
    assert_int_equal(world_compact(1), ERROR_OK);
    assert_true(all_is_flushed());
    assert_true(world.now - begun < 500);
}

static void what_was_not_flushed_comes_back_from_the_log(void **state) {
    struct state_record record;

    (void)state;
    assert_int_equal(world_put(1, "key", VALUE_SIZE), ERROR_OK);
    assert_false(all_is_flushed());
    world_kill(1);
    world_boot(1);
    assert_true(world_run(serves, 5000));
    assert_int_equal(state_get(world_node(1)->state, "key", 3, &record), 0);
    assert_int_equal(record.version, 1);
}

static void writes_wait_and_memory_is_bounded_while_the_disk_takes_no_pages(void **state) {
    unsigned puts = 0;

    (void)state;
    world.nodes[1].host.lanes[LANE_MERGE].held = true;
    do {
        char key[32];

        snprintf(key, sizeof key, "key-%u", puts);
        world_begin_put(1, key, VALUE_SIZE);
        assert_true(++puts < PUTS_MAX);
        assert_true(backlog().weight <
                    space_for_table(world_node(1)) * 3 / 2 + UINT64_C(2) * VALUE_SIZE);
    } while (world_run(is_answered, 2000));
    assert_true(world_node(1)->storage->apply_held);
    world.nodes[1].host.lanes[LANE_MERGE].held = false;
    assert_true(world_run(is_answered, 2000));
    assert_int_equal(world_answer(), ERROR_OK);
}

static bool takes_a_step(void) {
    return world_node(1)->storage->merge.under_way;
}

static void an_idle_node_takes_no_steps(void **state) {
    (void)state;
    world_fill(0, 3, VALUE_SIZE);
    world_pass(3000);
    assert_true(all_is_flushed());
    world.nodes[1].host.lanes[LANE_MERGE].held = true;
    assert_false(world_run(takes_a_step, 40000));
    world_fill(0, 1, VALUE_SIZE);
    assert_true(world_run(takes_a_step, 2000));
    world.nodes[1].host.lanes[LANE_MERGE].held = false;
}

static bool runs_a_merge_step(void) {
    return world_node(1)->storage->merge.running && !world_node(1)->storage->merge.options.flush;
}

/* Otherwise writes would be held from the expected end of the step until its real end. */
static void a_merge_step_is_expected_to_write_a_file_however_small_the_table_is(void **state) {
    struct node *node = world_node(1);
    uint64_t done, total;

    (void)state;
    assert_true(node->limits.table_bytes < node->state->sizes.file);
    world_fill(0, 3, VALUE_SIZE);
    world.nodes[1].host.lanes[LANE_MERGE].held = true;
    node->storage->merge.checked_mode = MERGE_BUSY;
    assert_true(world_run(runs_a_merge_step, 500));
    assert_true(merge_progress(node, &done, &total));
    assert_int_equal(total, node->state->sizes.file);
    world.nodes[1].host.lanes[LANE_MERGE].held = false;
}

/* A follower goes on applying until its stop is complete. */
static void a_stopping_node_merges_only_to_keep_up_with_flushes(void **state) {
    struct node *node = world_node(1);

    (void)state;
    node->stopping = true;
    for (unsigned i = 0; i < 40; i++) {
        world_fill(i, 1, 1);
        assert_true(world_run(all_is_flushed, 31000));
    }
    assert_in_range(node->state->stats.runs, 1, 10);
    assert_true(state_wants_merge(node->state));
    world.nodes[1].host.lanes[LANE_MERGE].held = true;
    assert_false(world_run(takes_a_step, 5000));
    world.nodes[1].host.lanes[LANE_MERGE].held = false;
    node->stopping = false;
}

/* Writes each key once, and returns the largest size limit that the table had meanwhile. */
static uint64_t table_size_while_writing(unsigned keys, size_t value_size) {
    uint64_t largest = 0;

    for (unsigned i = 0; i < keys; i++) {
        world_fill(i, 1, value_size);
        largest = MAX(largest, space_for_table(world_node(1)));
    }
    assert_true(world_run(all_is_flushed, 2000));
    return largest;
}

static void the_table_grows_only_while_small_values_are_overwritten(void **state) {
    enum { KEYS = 600, SMALL = 250 };
    uint64_t usual = world_node(1)->limits.table_bytes;

    (void)state;
    assert_int_equal(table_size_while_writing(KEYS, SMALL), usual);
    assert_in_range(table_size_while_writing(KEYS, SMALL), usual * 3 / 2, usual * 2);
    assert_int_equal(space_for_table(world_node(1)), usual);
}

/* Members apply the same entries, so equal tables would make them all flush at the same time. */
static void tables_are_flushed_at_varying_sizes(void **state) {
    uint64_t shortest = UINT64_MAX, longest = 0;
    unsigned key = 1000;

    (void)state;
    for (unsigned flushes = 0; flushes < 12; flushes++) {
        uint64_t before = backlog().durable_index;

        while (backlog().durable_index == before)
            world_fill(key++, 1, VALUE_SIZE);
        shortest = MIN(shortest, backlog().durable_index - before);
        longest = MAX(longest, backlog().durable_index - before);
    }
    assert_in_range(shortest, longest / 2, longest * 95 / 100);
}

static void a_trickle_of_writes_is_flushed_rarely(void **state) {
    uint64_t before = world_node(1)->state->flushes;

    (void)state;
    for (unsigned i = 0; i < 30; i++) {
        world_fill(i, 1, VALUE_SIZE);
        world_pass(2000);
    }
    assert_in_range(world_node(1)->state->flushes - before, 2, 6);
}

/* Writes three tables' worth at the given pace, and returns the mode of the last merge step. */
static enum merge_mode mode_after_writes(unsigned table_ms) {
    enum { PARTS = 20 };
    unsigned keys = (unsigned)(world_node(1)->limits.table_bytes / VALUE_SIZE / PARTS);

    for (unsigned i = 0; i < 3 * PARTS; i++) {
        world_fill(i * keys, keys, VALUE_SIZE);
        world_pass(table_ms / PARTS);
    }
    return world_node(1)->storage->merge.checked_mode;
}

static void a_node_that_is_never_idle_is_busy_only_under_a_heavy_load(void **state) {
    (void)state;
    assert_int_equal(mode_after_writes(200), MERGE_BUSY);
    assert_int_equal(mode_after_writes(10000), MERGE_STEADY);
    world_pass(2000);
    assert_int_equal(world_node(1)->storage->merge.checked_mode, MERGE_QUIET);
}

static bool may_combine_files(void) {
    const struct merge *merge = &world_node(1)->storage->merge;

    return merge->under_way && !merge->options.flush && merge->options.mode == MERGE_STEADY;
}

/* Asks for a merge step, and returns whether that may be a long one. */
static bool starts_long_step(void) {
    bool starts;

    world.nodes[1].host.lanes[LANE_MERGE].held = true;
    world_node(1)->storage->merge.checked_mode = MERGE_BUSY;
    starts = world_run(may_combine_files, 100);
    world.nodes[1].host.lanes[LANE_MERGE].held = false;
    world_pass(10);
    return starts;
}

static void a_long_step_needs_room_in_the_table_and_on_the_disk(void **state) {
    struct node *node = world_node(1);
    uint64_t reserve = node->storage->space.reserve;

    (void)state;
    assert_int_equal(mode_after_writes(10000), MERGE_STEADY);
    for (unsigned i = 0; backlog().weight < space_for_table(node) / 2; i++) {
        world_fill(i, 1, VALUE_SIZE);
        world_pass(100);
    }
    assert_false(starts_long_step());
    for (unsigned i = 0; backlog().weight >= space_for_table(node) / 2; i++) {
        world_fill(i, 1, VALUE_SIZE);
        world_pass(100);
    }
    assert_true(starts_long_step());
    node->storage->space.free = reserve + 4 * backlog().merge_weight;
    assert_false(starts_long_step());
}

static void an_idle_lease_causes_few_entries_and_no_flush(void **state) {
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    uint64_t granted;

    (void)state;
    grant.ttl_ms = 500000;
    request.body_case = RAFTKV__V1__REQUEST__BODY_GRANT_LEASE;
    request.grant_lease = &grant;
    assert_int_equal(world_ask(1, &request), ERROR_OK);
    granted = world_applied(1);
    world_pass(150000);
    assert_in_range(world_applied(1) - granted, 4, 7);
    assert_int_equal(backlog().durable_index, granted);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(writes_are_flushed_when_they_pause),
        TEST(an_idle_lease_causes_few_entries_and_no_flush),
        TEST(a_trickle_of_writes_is_flushed_rarely),
        TEST(writes_that_never_pause_are_flushed_too),
        TEST(a_node_that_is_never_idle_is_busy_only_under_a_heavy_load),
        TEST(a_long_step_needs_room_in_the_table_and_on_the_disk),
        TEST(an_idle_node_takes_no_steps),
        TEST(a_merge_step_is_expected_to_write_a_file_however_small_the_table_is),
        TEST(a_stopping_node_merges_only_to_keep_up_with_flushes),
        TEST(the_table_grows_only_while_small_values_are_overwritten),
        TEST(tables_are_flushed_at_varying_sizes),
        TEST(a_log_compaction_flushes_at_once),
        TEST(what_was_not_flushed_comes_back_from_the_log),
        TEST(writes_wait_and_memory_is_bounded_while_the_disk_takes_no_pages),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
