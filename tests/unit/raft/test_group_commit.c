/* When a leader waits for more proposals. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/group_commit.h"

enum { MS = 1000, START = 1000 * MS };

/* Returns the state just after `count` writers, whose proposals were submitted together, have
 * received their responses. */
static struct group_commit after_writers(size_t count) {
    struct group_commit group = {0};

    assert_int_equal(group_commit_wait(&group, count, 0, START - 5 * MS), 0);
    group_commit_note_completion(&group, START);
    return group;
}

static void a_single_writer_never_waits(void **state) {
    struct group_commit group = after_writers(1);

    (void)state;
    assert_int_equal(group_commit_wait(&group, 1, 0, START), 0);
}

static void writers_that_return_share_a_submission(void **state) {
    struct group_commit group = after_writers(3);

    (void)state;
    assert_int_equal(group_commit_wait(&group, 1, 0, START), 2);
    assert_int_equal(group_commit_wait(&group, 2, 0, START + MS), 1);
    assert_int_equal(group_commit_wait(&group, 3, 0, START + MS), 0);
}

static void many_writers_do_not_wait_for_each_other(void **state) {
    struct group_commit group = after_writers(200);

    (void)state;
    assert_int_equal(group_commit_wait(&group, 32, 0, START), 0);
}

static void nobody_is_expected_after_an_idle_moment(void **state) {
    struct group_commit group = after_writers(3);

    (void)state;
    assert_int_equal(group_commit_wait(&group, 1, 0, START + 2 * MS), 0);
}

static void a_wait_in_vain_is_not_repeated_for_a_while(void **state) {
    struct group_commit group = after_writers(2);

    (void)state;
    assert_int_not_equal(group_commit_wait(&group, 1, 0, START), 0);
    assert_int_equal(group_commit_wait(&group, 1, 0, START + 2 * MS), 0);
    assert_int_equal(group_commit_wait(&group, 1, 1, START + 40 * MS), 0);
    assert_int_not_equal(group_commit_wait(&group, 1, 1, START + 60 * MS), 0);
}

enum { COMMIT_US = 300, RETURN_US = 100, STEP_US = 10 };

static void one_late_writer_does_not_end_the_sharing(void **state) {
    struct group_commit group = {0};
    uint64_t now = START;

    (void)state;
    assert_int_equal(group_commit_wait(&group, 2, 0, now), 0);
    for (unsigned round = 1; round <= 100; round++) {
        group_commit_note_completion(&group, now += COMMIT_US);
        assert_int_not_equal(group_commit_wait(&group, 1, 0, now += RETURN_US), 0);
        now += round % 10 == 0 ? 2 * COMMIT_US : RETURN_US;
        assert_int_equal(group_commit_wait(&group, 2, 0, now), 0);
    }
}

/* Simulates a leader for one second. `writers` clients write again soon after each response. Other
 * clients write once each, one every `interval_us`. Returns how many puts each of the `writers`
 * completes. */
static size_t puts_of(size_t writers, uint64_t interval_us) {
    struct {
        size_t all, returning;
    } waiting = {writers, writers}, in_flight = {0};
    struct group_commit group = {0};
    uint64_t done_at = 0, return_at = 0, ask_at = START;
    size_t puts = 0, returning = 0;

    for (uint64_t now = START; now < START + 1000 * MS; now += STEP_US) {
        size_t before = waiting.all;
        uint64_t wait;

        if (now == done_at) {
            group_commit_note_completion(&group, now);
            puts += in_flight.returning;
            returning += in_flight.returning;
            return_at = now + RETURN_US;
            ask_at = now;
        }
        if (returning > 0 && now >= return_at) {
            returning--;
            waiting.all++;
            waiting.returning++;
        }
        waiting.all += interval_us > 0 && now % interval_us == 0;
        if (now < done_at || waiting.all == 0 || (waiting.all == before && now < ask_at))
            continue;
        wait = group_commit_wait(&group, waiting.all, 0, now);
        ask_at = now + wait * MS;
        if (wait > 0)
            continue;
        in_flight = waiting;
        waiting.all = waiting.returning = 0;
        done_at = now + COMMIT_US;
    }
    return puts / writers;
}

static void beside_steady_writes_a_writer_waits_for_about_one_commit_at_most(void **state) {
    (void)state;
    for (uint64_t interval = 50; interval < 10000; interval *= 2)
        assert_in_range(puts_of(1, interval), 900 * MS / (2 * COMMIT_US + RETURN_US), SIZE_MAX);
}

static void writers_that_return_within_a_commit_keep_sharing_it(void **state) {
    (void)state;
    for (size_t writers = 1; writers <= 8; writers++)
        assert_in_range(puts_of(writers, 0),
                        1000 * (size_t)MS / (COMMIT_US + RETURN_US + writers * STEP_US), SIZE_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_single_writer_never_waits),
        cmocka_unit_test(writers_that_return_share_a_submission),
        cmocka_unit_test(many_writers_do_not_wait_for_each_other),
        cmocka_unit_test(nobody_is_expected_after_an_idle_moment),
        cmocka_unit_test(a_wait_in_vain_is_not_repeated_for_a_while),
        cmocka_unit_test(one_late_writer_does_not_end_the_sharing),
        cmocka_unit_test(beside_steady_writes_a_writer_waits_for_about_one_commit_at_most),
        cmocka_unit_test(writers_that_return_within_a_commit_keep_sharing_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
