/* Times and revisions on the command line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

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

static void assert_read_as(const char *text, int64_t time) {
    struct point point = {0};

    if (!point_parse(text, now, &point) || point.time != time)
        fail_msg("\"%s\" was read as %s", text, moment_format(point.time).text);
}

static void typed_times_are_read(void **state) {
    static const struct {
        const char *text;
        int64_t seconds_ago;
    } cases[] = {
        {"10 mins ago", 600},
        {"30 secs ago", 30},
        {"2 Hrs Ago", 2 * HOUR},
        {"an hour ago", HOUR},
        {"1 hour and 30 minutes ago", HOUR + 1800},
        {" Now\n", -1},
        {"Yesterday 14:30", 21 * HOUR + 1800},
        {"yesterday at 2:30 PM", 21 * HOUR + 1800},
        {"2:30\u202fp.m. yesterday", 21 * HOUR + 1800},
        {"yesterday noon", DAY},
        {"9am", 3 * HOUR},
        {"12:30 AM", 11 * HOUR + 1800},
        {"12 pm", 0},
        {"2 days ago 13:00", 2 * DAY},
        {"Saturday 13:00", 2 * DAY},
        {"Thurs 12:00 +1", 4 * DAY},
        {"last Monday 13:00", 7 * DAY},
        {"October 26th, 2026 at 11:00 am", HOUR},
        {"26 Oct 11:00", HOUR},
        {"26.10.2026 11:00", HOUR},
        {"26/10/2026 11:00", HOUR},
        {"10/26/2026, 11:00:00 AM", HOUR},
        {"10/10/2026 13:00", 16 * DAY},
        {"11:00 UTC+1", HOUR},
        {"15:30 GMT+5:30", HOUR},
        {"06:00 EDT", HOUR},
        {"00:30 +14:00", 1800}, /* where it is already the 27th */
        {"2026-10-25 02:30 +02:00", 34 * HOUR + 1800},
        {"2026-07-01 12:00 CET", 117 * DAY},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_read_as(cases[i].text, now - cases[i].seconds_ago);
}

static void pasted_times_are_read_from_any_zone(void **state) {
    static const char *const formats[] = {
        "%a %b %e %T %Z %Y",        /* date */
        "%a %b %e %r %Z %Y",        /* in en_US */
        "%a %d %b %Y %r %Z",        /* in en_US, with an older glibc */
        "%a %e %b %T %Z %Y",        /* in en_GB */
        "%a, %d %b %Y %T %z",       /* date -R */
        "%FT%T,123456789%z",        /* date -Ins */
        "%a %b %e %T %Y %z",        /* git */
        "[%d/%b/%Y:%T %z]",         /* web servers */
        "%F %T.123 %z %Z",          /* Go */
        "%a %b %d %Y %T GMT%z (a)", /* JavaScript */
        "%Y/%m/%d %T %Z",           "%F %T,123 %Z", "%A, %B %d, %Y %l:%M:%S%P %Z",
    };
    static const char *const zones[] = {
        "UTC0",         "CET-1CEST,M3.5.0,M10.5.0/3",  "PST8PDT,M3.2.0,M11.1.0", "JST-9",
        "<+0545>-5:45", "NZST-12NZDT,M9.5.0,M4.1.0/3",
    };
    enum { FORMATS = sizeof formats / sizeof *formats, ZONES = sizeof zones / sizeof *zones };

    for (size_t i = 0; i < (size_t)FORMATS * ZONES; i++)
        for (time_t time = now; time > now - 400 * DAY; time -= 11 * DAY + 5 * HOUR + 67) {
            char text[128];

            setenv("TZ", zones[i / FORMATS], 1);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
            strftime(text, sizeof text, formats[i % FORMATS], localtime(&time));
#pragma GCC diagnostic pop
            assert_read_as(text, time);
            set_zone(state);
            assert_read_as(text, time);
        }
}

static void an_ambiguous_time_is_refused_with_the_reason(void **state) {
    static const char *const cases[][2] = {
        {"03/04/2026 11:00", "the day or the month"},
        {"2026-10-25 02:30", "occurred twice"},
        {"yesterday 2:30 am", "occurred twice"},
        {"2026-03-29 02:30", "does not exist"},
        {"2026-10-20 11:00 CST", "several time zones"},
        {"2026-10-20-11:00", "a time of day or a time zone"},
    };
    struct point point;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char *reason = point_explain(cases[i][0], now);

        assert_false(point_parse(cases[i][0], now, &point));
        assert_non_null(reason);
        assert_non_null(strstr(reason, cases[i][1]));
        free(reason);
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
        "yesterday 9",
        "yesterday 13:00 pm",
        "yesterday 0:30 am",
        "yesterday today",
        "9:00 10:00",
        "9:00 UTC CET",
        "9:00 +01:00 +02:00",
        "9:00 +01:00 PM",
        "Oct 2026",
        "Oct 20 2025 2026",
        "20-10-2026",
        "10/11/12",
        "last 9:00",
        "last week",
        "a ago",
        "1h and ago",
        " 20261020",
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
    char *text = point_explain("14:30 UTC", now);

    (void)state;
    assert_string_equal(text, "\"14:30 UTC\" is in the future: it was read as 2026-10-26 15:30:00 "
                              "CET, and it is now 2026-10-26 12:00:00 CET.");
    free(text);
    assert_null(point_explain("now", now));
    assert_null(point_explain("1893012399", now));
    assert_null(point_explain("soon", now));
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
        cmocka_unit_test(typed_times_are_read),
        cmocka_unit_test(pasted_times_are_read_from_any_zone),
        cmocka_unit_test(an_ambiguous_time_is_refused_with_the_reason),
        cmocka_unit_test(other_texts_are_refused),
        cmocka_unit_test(a_future_time_is_explained),
        cmocka_unit_test(a_number_is_a_revision),
        cmocka_unit_test(printed_times_are_read_back),
    };

    return cmocka_run_group_tests(tests, set_zone, NULL);
}
