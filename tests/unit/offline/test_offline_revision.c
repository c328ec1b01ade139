/* The revision at which a restored or recovered cluster starts. Times are in seconds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "offline/revision.h"

#define NOW UINT64_C(1800000000) /* January 2027 */
#define DAY UINT64_C(86400)
#define YEAR (365 * DAY)
#define RATE UINT64_C(900000) /* the old cluster's writes per second */
#define DIGITS_14 UINT64_C(99999999999999)
#define LIMIT (UINT64_C(1) << 53)

static uint64_t start(uint64_t now, uint64_t last, uint64_t taken, enum revision_doubt expected) {
    const struct revision_options options = {.now_us = now * 1000000};
    struct revision_choice choice = revision_choose(&options, last, taken);

    assert_int_equal(choice.doubt, expected);
    assert_true(choice.revision > last);
    return choice.revision;
}

static void a_later_restore_of_any_backup_starts_above_all_earlier_clusters(void **fixture) {
    uint64_t first = start(NOW, 1000, NOW - DAY, REVISION_NO_DOUBT);
    uint64_t same = start(NOW + 1, 1000, NOW - DAY, REVISION_NO_DOUBT);
    uint64_t chained = start(NOW + 2, same + 50, NOW + 1, REVISION_NO_DOUBT);
    uint64_t older = start(NOW + 3, 10, 0, REVISION_NO_DOUBT);

    (void)fixture;
    assert_in_range(first, 1000 + DAY * RATE, LIMIT / 100);
    assert_true(same > first + RATE);
    assert_true(chained > same + RATE);
    assert_true(older > chained + RATE);
}

static void revisions_that_an_archive_has_after_the_point_are_skipped(void **fixture) {
    const struct revision_options options = {
        .now_us = NOW * 1000000, .later_revision = LIMIT / 4, .later_time = NOW - 1};

    (void)fixture;
    assert_true(revision_choose(&options, 1000, NOW - DAY).revision > LIMIT / 4);
}

static void a_wrong_clock_is_reported_and_revisions_still_rise(void **fixture) {
    const struct {
        uint64_t now, taken;
        enum revision_doubt doubt;
    } cases[] = {
        {0, NOW, REVISION_CLOCK_OUT_OF_RANGE},
        {NOW + 300 * YEAR, NOW, REVISION_CLOCK_OUT_OF_RANGE},
        {NOW - DAY, NOW, REVISION_CLOCK_BEFORE_BACKUP},
        {NOW - DAY, 0, REVISION_DATA_AHEAD_OF_CLOCK},
    };
    uint64_t last = start(NOW, 1000, 0, REVISION_NO_DOUBT);

    (void)fixture;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t first = start(cases[i].now, last, cases[i].taken, cases[i].doubt);

        assert_in_range(first, last + DAY * RATE, LIMIT / 100);
        assert_true(start(cases[i].now + 1, last, cases[i].taken, cases[i].doubt) > first + RATE);
    }
}

static void data_that_is_ahead_of_the_clock_keeps_its_lead(void **fixture) {
    uint64_t last = start(NOW + YEAR, 1000, 0, REVISION_NO_DOUBT), before = last;

    (void)fixture;
    for (uint64_t now = NOW; now < NOW + 2 * YEAR; now += DAY) {
        uint64_t next = start(now, last, NOW, REVISION_DATA_AHEAD_OF_CLOCK);

        assert_true(next > before + DAY * 19000);
        before = next;
    }
}

static void a_thousand_restores_without_a_clock_stay_within_the_limit(void **fixture) {
    uint64_t last = 1;

    (void)fixture;
    for (uint64_t i = 0; i < 1000; i++)
        last = start(i * DAY, last, 0, REVISION_CLOCK_OUT_OF_RANGE);
    assert_true(last < LIMIT / 4);
}

static void revisions_have_14_digits_for_decades_and_keep_rising(void **fixture) {
    uint64_t last = 1000;

    (void)fixture;
    for (uint64_t now = NOW; now < NOW + 34 * YEAR; now += DAY) {
        uint64_t next = start(now, 1000, NOW - DAY, REVISION_NO_DOUBT);

        assert_in_range(next, last + 1, DIGITS_14);
        assert_int_equal(start(now, last, now - 1, REVISION_NO_DOUBT), next);
        last = next + DAY * 19000;
    }
}

static void a_restore_starts_above_the_restores_of_earlier_releases(void **fixture) {
    (void)fixture;
    for (uint64_t then = NOW - YEAR; then < NOW + 300 * DAY; then += DAY) {
        uint64_t old = (then - 1735689600) * 1000000;
        const struct revision_options soon = {.now_us = (then + 1) * 1000000};
        const struct revision_options later = {.now_us = (then + 5 * YEAR) * 1000000};

        /* Before July 2027, a restore starts above the earlier one even if its data is older than
         * that restore. */
        if (then < 1814400000)
            assert_true(revision_choose(&soon, 1000, 0).revision > old + RATE);
        assert_in_range(revision_choose(&soon, old, then).revision, old + RATE, DIGITS_14);
        assert_in_range(revision_choose(&later, old, then).revision, old + 5 * YEAR * 19000,
                        DIGITS_14);
    }
}

static void revisions_can_continue_just_above_the_data(void **fixture) {
    struct revision_options options = {.continues = true};

    (void)fixture;
    assert_int_equal(revision_choose(&options, 9, 0).revision, 10);
    assert_int_equal(revision_choose(&options, 9, 0).doubt, REVISION_NO_DOUBT);
    options.later_revision = 20;
    assert_int_equal(revision_choose(&options, 9, 0).revision, 21);
    options.minimum = 30;
    assert_int_equal(revision_choose(&options, 9, 0).revision, 30);
}

static void a_minimum_never_lowers_the_revision(void **fixture) {
    struct revision_options options = {.now_us = NOW * 1000000, .minimum = 5};

    (void)fixture;
    assert_int_equal(revision_choose(&options, 9, 0).revision, start(NOW, 9, 0, REVISION_NO_DOUBT));
    options.minimum = REVISION_MINIMUM_MAX;
    assert_int_equal(revision_choose(&options, 9, 0).revision, REVISION_MINIMUM_MAX);
}

static void a_bumped_restore_starts_above_the_earlier_ones(void **fixture) {
    const uint64_t bumps[] = {1000000000, REVISION_MINIMUM_MAX};
    const uint64_t times[] = {NOW, NOW + 2 * YEAR};

    (void)fixture;
    for (size_t i = 0; i < 8; i++) {
        const uint64_t then = times[i & 1], lead = i & 2 ? 2 * YEAR : 0;
        const uint64_t last = start(then + lead, 1000, 0, REVISION_NO_DOUBT);
        struct revision_options options = {.bump = bumps[i / 4]};
        uint64_t before = last + options.bump;

        for (uint64_t age = 60; age < 3 * DAY; age += 60) {
            struct revision_choice choice;

            options.now_us = (then + age) * 1000000;
            choice = revision_choose(&options, last, then);
            assert_in_range(choice.revision, before + 60 * 9000, LIMIT);
            assert_int_equal(choice.is_bumped || choice.doubt != REVISION_NO_DOUBT,
                             choice.revision > start(then + age, 1, 0, REVISION_NO_DOUBT));
            before = choice.revision;
        }
    }
}

/* Otherwise a later restore without the bump would start lower. */
static void a_bump_has_no_effect_on_data_that_is_far_behind_the_clock(void **fixture) {
    const struct revision_options options = {.now_us = NOW * 1000000, .bump = 1000000000};
    const uint64_t last = start(NOW - DAY, 1000, 0, REVISION_NO_DOUBT);

    (void)fixture;
    assert_int_equal(revision_choose(&options, last, 0).revision,
                     start(NOW, last, 0, REVISION_NO_DOUBT));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_restore_of_any_backup_starts_above_all_earlier_clusters),
        cmocka_unit_test(revisions_that_an_archive_has_after_the_point_are_skipped),
        cmocka_unit_test(a_wrong_clock_is_reported_and_revisions_still_rise),
        cmocka_unit_test(data_that_is_ahead_of_the_clock_keeps_its_lead),
        cmocka_unit_test(a_thousand_restores_without_a_clock_stay_within_the_limit),
        cmocka_unit_test(revisions_have_14_digits_for_decades_and_keep_rising),
        cmocka_unit_test(a_restore_starts_above_the_restores_of_earlier_releases),
        cmocka_unit_test(revisions_can_continue_just_above_the_data),
        cmocka_unit_test(a_minimum_never_lowers_the_revision),
        cmocka_unit_test(a_bumped_restore_starts_above_the_earlier_ones),
        cmocka_unit_test(a_bump_has_no_effect_on_data_that_is_far_behind_the_clock),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
