/* moment: reads and prints times, in the forms that raftkvctl(1) lists. Times are seconds since the
 * epoch. Reading a time with a named time zone changes $TZ briefly, so it is not thread-safe. */
#pragma once

#include <stdint.h>

/* A point in the history, given as either a revision or a time. A time selects the state that
 * includes all changes made before that second. */
struct point {
    uint64_t revision; /* 0 if the point is a time */
    int64_t time;      /* if both fields are 0, the point is empty */
};

static inline bool point_is_empty(struct point point) {
    return point.revision == 0 && point.time == 0;
}

/* What point_parse() accepts, for error messages. */
#define POINT_RULE                                                                \
    "a revision, or a past time such as \"10 min ago\", yesterday, \"14:30\" or " \
    "\"2026-03-01 14:30:00\""

/* Reads a positive revision or a time that is not in the future. "now" is the end of the current
 * second, so that it includes all changes. */
bool point_parse(const char *text, int64_t now, struct point *ret);

/* If point_parse() refuses the text because it is ambiguous or in the future, returns a malloc'd
 * sentence that says so. Otherwise NULL. */
char *point_explain(const char *text, int64_t now);

/* Parses a time span, which is a number of seconds, or numbers with units such as "1min 30s".
 * Returns the seconds, or 0 if the text is invalid, or time_span_doubt() doubts it. */
double seconds_parse(const char *text);

struct moment_text {
    char text[48];
};
/* Formats a time in the local time zone: "2026-03-01 14:30:00 CET". point_parse() reads this form
 * and that of moment_format_utc(). */
struct moment_text moment_format(int64_t time);
/* RFC 3339: "2026-03-01T13:30:00Z". */
struct moment_text moment_format_utc(int64_t time);
