/* Which answers tell the round trip of a line. */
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

static void answer(bool is_prompt, uint64_t round_trip) {
    now += round_trip;
    line_note_answer(&line, now - round_trip, is_prompt, now);
}

static void only_a_prompt_answer_shows_that_a_line_is_slow(void **fixture) {
    (void)fixture;
    answer(true, GOOD_MS);
    answer(false, SLOW_MS);
    assert_int_equal(line_allowance(&line), 0);
    answer(true, SLOW_MS);
    assert_true(line_allowance(&line) > SLOW_MS);
}

static void any_answer_shows_that_a_line_has_recovered(void **fixture) {
    (void)fixture;
    now += SLOW_MS;
    line_note_handshake(&line, true, now);
    assert_true(line_allowance(&line) > SLOW_MS);
    answer(false, GOOD_MS);
    assert_int_equal(line_allowance(&line), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(only_a_prompt_answer_shows_that_a_line_is_slow, setup),
        cmocka_unit_test_setup(any_answer_shows_that_a_line_has_recovered, setup),
    };

    return cmocka_run_group_tests_name("library_line", tests, NULL, NULL);
}
