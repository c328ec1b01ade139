/* When a checkpoint of the state begins, hurries, and holds a merge. The lane is the
 * test's, and nothing is written. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

#include "node/node_internal.h"

enum { MIB = 1024 * 1024, SMALL = 1000, LARGE = 100 * 1000 };

static struct node node;
static struct job *submitted;

/* ---- what checkpoint.c calls ---- */

int state_checkpoint(struct state *state, uint64_t *ret_durable_index) {
    (void)state;
    *ret_durable_index = 1;
    return 0;
}

static bool many_pages, congested;

bool state_is_congested(const struct state *state) {
    (void)state;
    return congested;
}

bool state_wants_write_back(const struct state *state) {
    (void)state;
    return many_pages;
}

int state_write_back(struct state *state) {
    (void)state;
    many_pages = false;
    return 0;
}

static uint64_t written; /* pages */
enum { CHECKPOINT_PAGES = 4096 };

uint64_t state_pages_written(const struct state *state) {
    (void)state;
    return written;
}

uint64_t state_checkpoint_end(const struct state *state) {
    (void)state;
    return 1000 + CHECKPOINT_PAGES;
}

static uint64_t logged, unwritten;

struct state_room state_get_room(const struct state *state) {
    (void)state;
    return (struct state_room){.logged = logged, .unwritten = unwritten};
}

void node_state_fatal(struct node *of, const char *what, int error) {
    (void)of;
    (void)error;
    fail_msg("%s", what);
}

static void submit(struct host *host, enum lane lane, struct job *job) {
    (void)host;
    assert_int_equal(lane, LANE_BACKGROUND);
    assert_null(submitted);
    submitted = job;
}

static struct host host = {.submit = submit};

static int setup(void **state) {
    (void)state;
    node =
        (struct node){.host = &host, .limits.checkpoint_bytes = 16 * MIB, .space.free = UINT64_MAX};
    submitted = NULL;
    many_pages = congested = false;
    logged = unwritten = 0;
    written = 1000;
    return 0;
}

static void merge(size_t size) {
    logged += size;
    checkpoint_count(&node, true);
}

/* Returns the bytes that the state's log has taken until it is so. */
static uint64_t merge_until(bool (*condition)(void), size_t size) {
    uint64_t bytes = 0;

    while (!condition()) {
        merge(size);
        bytes += size;
        assert_true(bytes < 100 * MIB);
    }
    return bytes;
}

static bool has_begun(void) {
    return submitted != NULL;
}

static bool is_late(void) {
    return checkpoint_is_late(&node);
}

static bool holds(void) {
    return checkpoint_holds_merge(&node);
}

static void run(void) {
    struct job *job = submitted;

    submitted = NULL;
    job->run(job);
    job->done(job);
}

/* ---- tests ---- */

static void no_checkpoint_begins_within_a_merge(void **state) {
    (void)state;
    logged += 20 * MIB;
    checkpoint_count(&node, false);
    assert_false(has_begun());
    merge(SMALL);
    assert_true(has_begun());
}

static void checkpoints_come_sooner_on_a_disk_that_is_nearly_full(void **state) {
    uint64_t bytes;

    (void)state;
    bytes = merge_until(has_begun, SMALL);
    run();
    node.space.free = 32 * MIB;
    assert_true(merge_until(has_begun, SMALL) <= bytes / 4 + SMALL);
}

static void a_checkpoint_begins_again_and_again_when_enough_was_merged(void **state) {
    (void)state;
    for (int i = 0; i < 3; i++) {
        uint64_t bytes = merge_until(has_begun, SMALL);

        assert_in_range(bytes, 16 * MIB, 16 * MIB + SMALL);
        run();
        assert_int_equal(node.checkpoint.running, 0);
    }
}

static void new_pages_bring_it_twice_as_early_at_most(void **state) {
    (void)state;
    unwritten = 100 * MIB;
    assert_in_range(merge_until(has_begun, LARGE), 8 * MIB, 8 * MIB + LARGE);
}

static void nothing_is_late_without_a_checkpoint(void **state) {
    (void)state;
    node.stopping = true; /* so that none begins */
    for (int i = 0; i < 1000; i++)
        merge(LARGE);
    assert_null(submitted);
    assert_false(is_late() || holds());
}

static void what_is_merged_beside_it_makes_it_hurry_and_then_waits(void **state) {
    uint64_t late, held;

    (void)state;
    merge_until(has_begun, LARGE);
    assert_false(is_late() || holds());
    late = merge_until(is_late, LARGE);
    assert_false(holds());
    held = late + merge_until(holds, LARGE);
    assert_in_range(late, 2 * MIB, 2 * MIB + LARGE);
    assert_in_range(held, 4 * MIB, 4 * MIB + 2 * LARGE);
    run();
    assert_false(holds());
}

static void it_goes_on_in_step_with_the_pages_that_the_disk_takes(void **state) {
    uint64_t merged, steps = 0;

    (void)state;
    merge_until(has_begun, SMALL);
    merged = merge_until(holds, SMALL);
    for (; written < 1000 + CHECKPOINT_PAGES; steps++) {
        uint64_t step;

        written += CHECKPOINT_PAGES / 32;
        assert_false(holds());
        step = merge_until(holds, SMALL);
        assert_in_range(step, 3 * MIB / 8 - SMALL, 3 * MIB / 8 + SMALL);
        merged += step;
    }
    assert_int_equal(steps, 32);
    assert_in_range(merged, 16 * MIB, 16 * MIB + SMALL);
    written += CHECKPOINT_PAGES; /* more than the checkpoint's own */
    assert_true(holds());
    run();
    assert_false(holds());
}

static void a_state_that_was_replaced_counts_its_pages_anew(void **state) {
    (void)state;
    merge_until(has_begun, LARGE);
    written = 0;
    assert_in_range(merge_until(holds, LARGE), 4 * MIB, 4 * MIB + 2 * LARGE);
    run();
}

/* It waits behind one that is under way: until both are done they are one. */
static void that_of_a_compaction_counts_as_well(void **state) {
    (void)state;
    merge_until(has_begun, LARGE);
    checkpoint_begun(&node);
    merge_until(holds, LARGE);
    checkpoint_begun(&node);
    assert_false(holds());
    merge_until(holds, LARGE);
    checkpoint_ended(&node); /* the one behind it covers that */
    assert_false(holds());
    merge_until(holds, LARGE);
    checkpoint_begun(&node);
    checkpoint_ended(&node);
    checkpoint_ended(&node);
    run();
    assert_int_equal(node.checkpoint.running, 0);
    assert_false(holds());
}

static void pages_go_to_their_places_when_many_were_written(void **state) {
    (void)state;
    merge(LARGE);
    assert_null(submitted);
    many_pages = true;
    merge(LARGE);
    merge(LARGE); /* once at a time */
    assert_non_null(submitted);
    run();
    assert_false(many_pages);
    assert_int_equal(node.checkpoint.running, 0);
    merge(LARGE);
    assert_null(submitted);
}

/* Without a write-back nothing would end that wait. */
static void a_merge_waits_for_a_write_back_that_is_behind(void **state) {
    (void)state;
    many_pages = true;
    merge(SMALL);
    assert_false(holds());
    congested = true;
    assert_true(holds());
    run();
    assert_false(holds());
}

#define CHECKPOINT_TEST(name) cmocka_unit_test_setup(name, setup)

int main(void) {
    const struct CMUnitTest tests[] = {
        CHECKPOINT_TEST(a_checkpoint_begins_again_and_again_when_enough_was_merged),
        CHECKPOINT_TEST(no_checkpoint_begins_within_a_merge),
        CHECKPOINT_TEST(checkpoints_come_sooner_on_a_disk_that_is_nearly_full),
        CHECKPOINT_TEST(new_pages_bring_it_twice_as_early_at_most),
        CHECKPOINT_TEST(nothing_is_late_without_a_checkpoint),
        CHECKPOINT_TEST(what_is_merged_beside_it_makes_it_hurry_and_then_waits),
        CHECKPOINT_TEST(it_goes_on_in_step_with_the_pages_that_the_disk_takes),
        CHECKPOINT_TEST(a_state_that_was_replaced_counts_its_pages_anew),
        CHECKPOINT_TEST(that_of_a_compaction_counts_as_well),
        CHECKPOINT_TEST(pages_go_to_their_places_when_many_were_written),
        CHECKPOINT_TEST(a_merge_waits_for_a_write_back_that_is_behind),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
