/* Times and revisions on the command line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/moment.h"

enum { HOUR = 3600, DAY = 24 * HOUR };

/* Monday, 2026-10-26 12:00:00 CET. Summer time ended the day before. */
static const int64_t now = 1793012400;

static int set_zone(void **state) {
    (void)state;
    return setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
}

static void the_forms_of_journalctl_are_read(void **state) {
    static const struct {
        const char *text;
        int64_t seconds_ago;
    } cases[] = {
        {"now", -1},
        {"10 min ago", 600},
        {"1h 30s ago", HOUR + 30},
        {"-2weeks", 14 * DAY},
        {"today", 12 * HOUR},
        {"yesterday", 37 * HOUR},
        {"today UTC", 11 * HOUR},
        {"11:59", 60},
        {"11:59:30.999", 30},
        {"2026-10-26", 12 * HOUR},
        {"26-10-26 11:00", HOUR},
        {"Mon 2026-10-26 11:00:00 CET", HOUR},
        {"2026-10-25 02:30:00 CEST", 34 * HOUR + 1800},
        {"2026-10-25 02:30:00 CET", 33 * HOUR + 1800},
        {"2026-10-26 10:00:00 UTC", HOUR},
        {"2026-10-26T10:00:00Z", HOUR},
        {"2026-10-26t10:00:00.5z", HOUR},
        {"2026-10-26T15:30:00+05:30", HOUR},
        {"2026-10-26T05:00:00-0500", HOUR},
        {"@1793012399", 1},
        {"Oct 26 11:00:00", HOUR},
        {"Mon Oct 26 11:00:00.123456", HOUR},
        {"Oct 26 2026 11:00", HOUR},
        {"Mon Oct 26 10:00:00 UTC 2026", HOUR},
        {"Nov 01 12:00:00", 359 * DAY},
        {"20261026T100000Z", HOUR},
        {"20261026T100000.250Z", HOUR},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct point point = {0};

        if (!point_parse(cases[i].text, now, &point) || now - point.time != cases[i].seconds_ago)
            fail_msg("%s: %lld seconds ago", cases[i].text, (long long)(now - point.time));
    }
}

static void other_texts_are_refused(void **state) {
    static const char *const texts[] = {
        "",
        "0",
        "-5",
        "-",
        " ago",
        "10 min",
        "+1h",
        "tomorrow",
        "12:01",
        "25:00",
        "2026-02-30",
        "@",
        "@-1",
        "@1x",
        "11:00 ../..",
        "11:00 Nowhere",
        "Tue 2026-10-26",
        "Mon",
        "Oct 27 11:00:00",
        "Feb 30 11:00:00",
        "20261026T10Z",
        "99 years ago",
        "18446744073709551616",
        "1e999 s ago",
        "@99999999999999999999",
    };
    struct point point;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (point_parse(texts[i], now, &point))
            fail_msg("\"%s\" was accepted", texts[i]);
}

static void a_future_time_is_explained(void **state) {
    char *text = point_explain_future("14:30 UTC", now);

    (void)state;
    assert_string_equal(text, "\"14:30 UTC\" is in the future: it was read as 2026-10-26 15:30:00 "
                              "CET, and it is now 2026-10-26 12:00:00 CET.");
    free(text);
    assert_null(point_explain_future("now", now));
    assert_null(point_explain_future("1893012399", now));
    assert_null(point_explain_future("soon", now));
}

static void a_number_is_a_revision(void **state) {
    struct point point;

    (void)state;
    assert_true(point_parse("1793012399", now, &point));
    assert_int_equal(point.revision, 1793012399);
    assert_int_equal(point.time, 0);
}

static void printed_times_are_read_back(void **state) {
    (void)state;
    for (int64_t time = now - 2 * DAY; time < now; time += 1799) {
        struct point local, utc;

        assert_true(point_parse(moment_format(time).text, now, &local));
        assert_true(point_parse(moment_format_utc(time).text, now, &utc));
        assert_int_equal(local.time, time);
        assert_int_equal(utc.time, time);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_forms_of_journalctl_are_read),
        cmocka_unit_test(other_texts_are_refused),
        cmocka_unit_test(a_future_time_is_explained),
        cmocka_unit_test(a_number_is_a_revision),
        cmocka_unit_test(printed_times_are_read_back),
    };

    return cmocka_run_group_tests(tests, set_zone, NULL);
}
