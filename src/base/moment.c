#include "base/moment.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>

#include "base/memory.h"
#include "base/time_unit.h"

enum { HOUR = 3600, DAY = 24 * HOUR };

/* ---- time spans ---- */

double seconds_parse(const char *text) {
    double seconds = 0;

    do {
        char *end;
        double number, unit;

        text += strspn(text, " ");
        if (!strchr("0123456789.", *text) || !*text)
            return 0;
        number = strtod(text, &end);
        if (end == text)
            return 0;
        text = end + strspn(end, " ");
        unit = (double)time_unit_take(&text) / 1e6;
        if (unit == 0)
            return 0;
        seconds += number * unit;
        text += strspn(text, " ");
    } while (*text);
    return seconds;
}

/* ---- times; the functions return 0 or less for an invalid one ---- */

static int64_t parse_before(const char *span, size_t length, int64_t now) {
    _cleanup_free_ char *copy = xasprintf("%.*s", (int)length, span);
    double seconds = seconds_parse(copy);

    return seconds > 0 && seconds < (double)now ? now - (int64_t)seconds : 0;
}

static const char *skip_fraction(const char *text) {
    return text[0] == '.' && isdigit((unsigned char)text[1])
               ? text + 1 + strspn(text + 1, "0123456789")
               : text;
}

static int64_t parse_epoch(const char *text) {
    char *end;
    int64_t time = isdigit((unsigned char)*text) ? strtoll(text, &end, 10) : 0;

    return time > 0 && !*skip_fraction(end) ? time : 0;
}

/* Advances the text and changes the parts only if the format matches. */
static bool take_format(const char **text, const char *format, struct tm *parts) {
    struct tm changed = *parts;
    const char *end = strptime(*text, format, &changed);

    if (!end)
        return false;
    *text = end;
    *parts = changed;
    return true;
}

/* A date and a time of day, and the rest of the text. */
struct calendar {
    struct tm parts;
    bool has_date;
    bool lacks_year;
    int days_back; /* without a date: from today */
    int weekday;   /* -1: not given */
    char zone[64];
};

static bool take_word(const char **text, const char *word) {
    bool matches = strncmp(*text, word, strlen(word)) == 0;

    if (matches)
        *text += strlen(word);
    return matches;
}

static bool starts_with_year(const char *text) {
    return text[0] == ' ' && strspn(text + 1, "0123456789") == 4;
}

/* "2026-03-01", or "Mar 01" as in the journal, with or without a year. */
static bool take_date(const char **text, struct calendar *calendar) {
    struct tm *parts = &calendar->parts;

    if (!take_format(text, "%b %d", parts))
        return take_format(text, "%y-%m-%d", parts) || take_format(text, "%Y-%m-%d", parts);
    calendar->lacks_year = !(starts_with_year(*text) && take_format(text, " %Y", parts));
    return true;
}

/* The zone may be followed by the year, as date(1) prints it. */
static bool take_zone(const char *text, struct calendar *calendar) {
    const char *end = text + strlen(text), *year = strrchr(text, ' ');

    if (calendar->lacks_year && year && starts_with_year(year) && year + 5 == end) {
        end = year;
        calendar->lacks_year = !take_format(&year, " %Y", &calendar->parts);
    }
    while (text < end && *text == ' ')
        text++;
    snprintf(calendar->zone, sizeof calendar->zone, "%.*s", (int)(end - text), text);
    return (size_t)(end - text) < sizeof calendar->zone;
}

static bool parse_calendar(const char *text, struct calendar *ret) {
    struct tm day = {.tm_wday = -1};
    bool has_day = true, has_clock;

    take_format(&text, "%a ", &day);
    *ret = (struct calendar){.weekday = day.tm_wday};
    /* As in the names of backups and of an archive's files. */
    if (strspn(text, "0123456789") == 8 && take_format(&text, "%Y%m%dT%H%M%S", &ret->parts)) {
        ret->has_date = true;
        return take_zone(skip_fraction(text), ret);
    }
    if (take_word(&text, "yesterday"))
        ret->days_back = 1;
    else if (!take_word(&text, "today"))
        has_day = ret->has_date = take_date(&text, ret);
    if (ret->has_date && toupper((unsigned char)text[0]) == 'T' && isdigit((unsigned char)text[1]))
        text++;
    has_clock = take_format(&text, " %H:%M", &ret->parts);
    if (has_clock && take_format(&text, ":%S", &ret->parts))
        text = skip_fraction(text);
    return (has_day || has_clock) && take_zone(text, ret);
}

/* In the zone of $TZ. `dst` is as tm_isdst. */
static int64_t convert(const struct calendar *calendar, int dst, int64_t now) {
    struct tm parts = calendar->parts, today;

    tzset();
    localtime_r(&(time_t){(time_t)now}, &today);
    /* A later time in this month is more likely a mistake than a time of last year. */
    if (calendar->lacks_year)
        parts.tm_year = today.tm_year - (parts.tm_mon > today.tm_mon);
    if (!calendar->has_date) {
        parts.tm_year = today.tm_year;
        parts.tm_mon = today.tm_mon;
        parts.tm_mday = today.tm_mday - calendar->days_back;
    }
    parts.tm_isdst = dst;

    int64_t time = mktime(&parts);

    if (calendar->has_date && parts.tm_mon != calendar->parts.tm_mon) /* such as 30 February */
        return 0;
    return calendar->weekday < 0 || calendar->weekday == parts.tm_wday ? time : 0;
}

static int64_t convert_in_zone(const struct calendar *calendar, const char *zone, int64_t now) {
    const char *variable = getenv("TZ");
    _cleanup_free_ char *before = variable ? xstrdup(variable) : NULL;
    int64_t time;

    setenv("TZ", zone, 1);
    time = convert(calendar, -1, now);
    if (before)
        setenv("TZ", before, 1);
    else
        unsetenv("TZ");
    tzset();
    return time;
}

/* Returns the value of $TZ for "Z", "UTC", "+01:00" or "Europe/Rome"; NULL for anything else. */
static char *zone_variable(const char *zone) {
    _cleanup_free_ char *path = xasprintf("/usr/share/zoneinfo/%s", zone);
    struct tm parts = {0};
    struct stat status;
    const char *rest = zone;

    if (strcasecmp(zone, "UTC") == 0 || strcasecmp(zone, "Z") == 0)
        return xstrdup("UTC0");
    if (take_format(&rest, "%z", &parts) && !*rest && labs(parts.tm_gmtoff) < DAY)
        return xasprintf("UTC%c%ld:%02ld", parts.tm_gmtoff > 0 ? '-' : '+',
                         labs(parts.tm_gmtoff) / HOUR, labs(parts.tm_gmtoff) % HOUR / 60);
    if (!strchr(zone, '.') && stat(path, &status) == 0 && S_ISREG(status.st_mode))
        return xasprintf(":%s", path);
    return NULL;
}

static int64_t parse_absolute(const char *text, int64_t now) {
    _cleanup_free_ char *zone = NULL;
    struct calendar calendar;

    if (!parse_calendar(text, &calendar))
        return 0;
    if (!*calendar.zone)
        return convert(&calendar, -1, now);
    tzset();
    /* The local abbreviations tell the two passes of an hour apart when summer time ends. */
    for (int dst = 0; dst < 2; dst++)
        if (isalpha((unsigned char)*calendar.zone) && strcmp(calendar.zone, tzname[dst]) == 0)
            return convert(&calendar, dst, now);
    zone = zone_variable(calendar.zone);
    return zone ? convert_in_zone(&calendar, zone, now) : 0;
}

static int64_t parse_time(const char *text, int64_t now) {
    size_t length = strlen(text);

    if (strcmp(text, "now") == 0)
        return now + 1;
    if (*text == '@')
        return parse_epoch(text + 1);
    if (*text == '-') /* not "-5", which could mean five revisions ago */
        return isalpha((unsigned char)text[length - 1]) ? parse_before(text + 1, length - 1, now)
                                                        : 0;
    if (length > 4 && strcmp(text + length - 4, " ago") == 0)
        return parse_before(text, length - 4, now);
    return parse_absolute(text, now);
}

bool point_parse(const char *text, int64_t now, struct point *ret) {
    struct point point = {0};

    errno = 0;
    if (text[strspn(text, "0123456789")])
        point.time = parse_time(text, now);
    else
        point.revision = strtoull(text, NULL, 10);
    if (point.revision > 0 ? errno != 0 : point.time <= 0 || point.time > now + 1)
        return false;
    *ret = point;
    return true;
}

char *point_explain_future(const char *text, int64_t now) {
    int64_t time = parse_time(text, now);

    if (time <= now + 1)
        return NULL;
    return xasprintf("\"%s\" is in the future: it was read as %s, and it is now %s.", text,
                     moment_format(time).text, moment_format(now).text);
}

struct moment_text moment_format(int64_t time) {
    struct moment_text result = {"?"};
    struct tm parts;

    tzset();
    if (localtime_r(&(time_t){(time_t)time}, &parts))
        strftime(result.text, sizeof result.text, "%Y-%m-%d %H:%M:%S %Z", &parts);
    return result;
}

struct moment_text moment_format_utc(int64_t time) {
    struct moment_text result = {"?"};
    struct tm parts;

    if (gmtime_r(&(time_t){(time_t)time}, &parts))
        strftime(result.text, sizeof result.text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    return result;
}
