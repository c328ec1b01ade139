/* Which answers make a client accept a slow line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "library/line.h"

enum { GOOD_MS = 10, SLOW_MS = 2000, SECOND = 1000 };

static struct line line;
static uint64_t now;

static int setup(void **fixture) {
    (void)fixture;
    now = 1000 * SECOND;
    line = (struct line){.opened_at = now};
    return 0;
}

static void answer(enum line_answer kind, uint64_t round_trip) {
    now += round_trip;
    line_note_answer(&line, now - round_trip, kind, now);
}

static void a_line_that_grows_slow_is_not_accepted_by_itself(void **fixture) {
    (void)fixture;
    answer(LINE_TRIAL, GOOD_MS);
    answer(LINE_PROMPT, SLOW_MS);
    assert_true(line_allowance(&line) > SLOW_MS);
    assert_int_equal(line_accepted_allowance(&line), 0);
    line.accepted = line.round_trip;
    assert_int_equal(line_accepted_allowance(&line), line_allowance(&line));
}

static void a_line_that_varies_needs_only_one_slow_trial(void **fixture) {
    (void)fixture;
    answer(LINE_TRIAL, SLOW_MS);
    for (unsigned i = 0; i < 100; i++) {
        answer(i % 2 ? LINE_ANY : LINE_TRIAL, GOOD_MS);
        assert_int_equal(line_accepted_allowance(&line), 0);
        answer(LINE_PROMPT, SLOW_MS);
        assert_true(line_accepted_allowance(&line) > SLOW_MS);
    }
}

static void a_slow_handshake_is_forgotten_once_the_line_has_recovered(void **fixture) {
    (void)fixture;
    now += SLOW_MS;
    line_note_handshake(&line, true, now);
    now += 60 * SECOND;
    answer(LINE_PROMPT, SLOW_MS);
    assert_true(line_accepted_allowance(&line) > SLOW_MS);
    answer(LINE_ANY, GOOD_MS);
    now += 60 * SECOND;
    answer(LINE_PROMPT, SLOW_MS);
    assert_int_equal(line_accepted_allowance(&line), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_line_that_grows_slow_is_not_accepted_by_itself, setup),
        cmocka_unit_test_setup(a_line_that_varies_needs_only_one_slow_trial, setup),
        cmocka_unit_test_setup(a_slow_handshake_is_forgotten_once_the_line_has_recovered, setup),
    };

    return cmocka_run_group_tests_name("library_line", tests, NULL, NULL);
}
