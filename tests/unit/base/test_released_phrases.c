/* The phrases that released programs look for in messages. This test must not be changed to match a
 * change in the header. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/released_phrases.h"

static void the_phrases_are_those_that_were_released(void **state) {
    (void)state;
    assert_string_equal(CAUSE_EMPTY_DIRECTORY, "the data directory is empty");
    assert_string_equal(HEALTH_ANSWER_IS_LATE, "it did not answer in time");
    assert_string_equal(HEALTH_KEYS_UNREADABLE,
                        "some keys cannot be read, because a file is damaged");
    assert_string_equal(HEALTH_SETTINGS_DIFFER, "the members have different ");
    assert_string_equal(HEALTH_TURN_IS_STUCK, "restarts and reboots wait for their turn: ");
    assert_string_equal(SINGLETON_IS_STANDBY, "standby; active on ");
    assert_string_equal(SINGLETON_IS_ACTIVE, "active here");
    assert_string_equal(CAUSE_OUTDATED, "the data directory is out of date");
    assert_string_equal(CLOCK_WAS_SET, "The cluster's clock was set");
    assert_string_equal(BUS_OUTCOME_UNKNOWN,
                        " The outcome is unknown: the write may or may not take effect.");
    assert_string_equal(
        NO_COMMON_PROTOCOL,
        "No common version of the peer protocol: one side speaks %u to %u, the other %u to %u.");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_phrases_are_those_that_were_released),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
