#include "base/calendar.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>

#include "base/memory.h"

enum { HOUR = 3600, DAY = 24 * HOUR, WEEK_DAYS = 7 };

#define SEPARATORS " ,[]"

struct calendar {
    const char *text; /* the rest */
    const char *problem;
    struct tm parts;
    bool has_date, lacks_year;
    int days_back; /* from today; -1: not given */
    int weekday;   /* -1: not given */
    bool is_last;  /* "last Friday" */
    bool has_clock;
    bool has_offset;
    long offset;   /* seconds east of UTC */
    char zone[64]; /* the time zone's name or abbreviation */
};

/* ---- reading; a function that returns false has consumed nothing ---- */

static bool take_format(struct calendar *calendar, const char *format, struct tm *parts) {
    struct tm changed = *parts;
    const char *end = strptime(calendar->text, format, &changed);

    if (!end)
        return false;
    if (isdigit((unsigned char)end[-1]) && isdigit((unsigned char)*end))
        return false; /* the match ends within a number */
    if (isalpha((unsigned char)end[-1]) && isalpha((unsigned char)*end))
        return false; /* the match ends within a word */
    calendar->text = end;
    *parts = changed;
    return true;
}

static bool take_part(struct calendar *calendar, const char *format) {
    return take_format(calendar, format, &calendar->parts);
}

static bool take_word(struct calendar *calendar, const char *word) {
    const char *text = calendar->text + strspn(calendar->text, " ");
    size_t length = strlen(word);

    if (strncasecmp(text, word, length) != 0 || isalpha((unsigned char)text[length]))
        return false;
    calendar->text = text + length;
    return true;
}

static size_t count_digits(const char *text) {
    return strspn(text, "0123456789");
}

static bool take_weekday(struct calendar *calendar) {
    struct tm day = {0};

    if (calendar->weekday >= 0)
        return false;
    if (take_word(calendar, "Tues"))
        day.tm_wday = 2;
    else if (take_word(calendar, "Thurs"))
        day.tm_wday = 4;
    else if (!take_format(calendar, "%a", &day))
        return false;
    calendar->weekday = day.tm_wday;
    return true;
}

static bool take_days_ago(struct calendar *calendar) {
    return (take_word(calendar, "days") || take_word(calendar, "day")) &&
           take_word(calendar, "ago");
}

static bool take_relative_day(struct calendar *calendar) {
    const char *start = calendar->text;
    size_t digits = count_digits(start);

    if (take_word(calendar, "today")) {
        calendar->days_back = 0;
        return true;
    }
    if (take_word(calendar, "yesterday")) {
        calendar->days_back = 1;
        return true;
    }
    calendar->text += digits;
    if (digits > 0 && digits < 5 && take_days_ago(calendar)) {
        calendar->days_back = (int)strtol(start, NULL, 10);
        return true;
    }
    calendar->text = start;
    return false;
}

/* Parses MM/DD/YYYY or DD/MM/YYYY. Sets a problem if both are valid and give different dates. */
static bool take_slashed_date(struct calendar *calendar) {
    struct calendar other = *calendar;
    bool day_first = take_part(&other, "%d/%m/%Y");

    if (!take_part(calendar, "%m/%d/%Y"))
        return take_part(calendar, "%d/%m/%Y");
    if (day_first && other.parts.tm_mon != calendar->parts.tm_mon)
        calendar->problem = "could have the day or the month first. Write the date as YYYY-MM-DD";
    return true;
}

static bool take_date_with_year(struct calendar *calendar) {
    size_t digits = count_digits(calendar->text);

    if (digits == 8) {
        /* The form with a time of day is used in the file names of backups and archives. */
        if (calendar->has_clock || !take_part(calendar, "%Y%m%dT%H%M%S"))
            return take_part(calendar, "%Y%m%d");
        return calendar->has_clock = true;
    }
    if (digits == 4)
        return take_part(calendar, "%Y-%m-%d") || take_part(calendar, "%Y/%m/%d") ||
               take_part(calendar, "%Y.%m.%d");
    return take_part(calendar, "%y-%m-%d") || take_part(calendar, "%d.%m.%Y") ||
           take_part(calendar, "%d-%b-%Y") || take_part(calendar, "%d/%b/%Y") ||
           take_slashed_date(calendar);
}

static bool take_day_of_month(struct calendar *calendar) {
    if (!take_part(calendar, " %d"))
        return false;
    (void)(take_word(calendar, "st") || take_word(calendar, "nd") || take_word(calendar, "rd") ||
           take_word(calendar, "th"));
    return true;
}

static bool take_month(struct calendar *calendar) {
    if (take_word(calendar, "Sept"))
        calendar->parts.tm_mon = 8;
    else if (!take_part(calendar, " %b"))
        return false;
    calendar->text += *calendar->text == '.';
    return true;
}

/* Parses "Mar 01" or "1st March". The year may follow anywhere. */
static bool take_month_and_day(struct calendar *calendar) {
    struct calendar first = *calendar, second = *calendar;

    if (take_month(&first) && take_day_of_month(&first))
        *calendar = first;
    else if (take_day_of_month(&second) && take_month(&second))
        *calendar = second;
    else
        return false;
    return calendar->lacks_year = true;
}

static void skip_fraction(struct calendar *calendar) {
    const char *text = calendar->text;

    if ((*text == '.' || *text == ',') && count_digits(text + 1) > 0)
        calendar->text += 1 + count_digits(text + 1);
}

static bool take_day(struct calendar *calendar) {
    if (calendar->has_date || calendar->days_back >= 0)
        return false;
    if (take_relative_day(calendar))
        return true;
    if (take_month_and_day(calendar))
        return calendar->has_date = true;
    if (!take_date_with_year(calendar))
        return false;
    if (calendar->has_clock)
        skip_fraction(calendar);
    /* Skip the separator between the date and the time of day. A hyphen is not accepted as one,
     * because it could also start the offset of a time zone. */
    if (*calendar->text && strchr("Tt_:", *calendar->text) && count_digits(calendar->text + 1) > 0)
        calendar->text++;
    else if (*calendar->text == '-' && !calendar->has_clock)
        calendar->problem = "could have a time of day or a time zone after the date";
    return calendar->has_date = true;
}

static bool take_year(struct calendar *calendar) {
    if (!calendar->lacks_year || count_digits(calendar->text) != 4 || !take_part(calendar, "%Y"))
        return false;
    calendar->lacks_year = false;
    return true;
}

static bool take_clock(struct calendar *calendar) {
    struct calendar taken = *calendar;
    int *hour = &taken.parts.tm_hour;
    bool has_minutes, pm;

    if (calendar->has_clock)
        return false;
    if (take_word(calendar, "noon")) {
        calendar->parts.tm_hour = 12;
        return calendar->has_clock = true;
    }
    has_minutes = take_part(&taken, "%H:%M");
    if (!has_minutes && !take_part(&taken, "%H"))
        return false;
    if (has_minutes && take_part(&taken, ":%S"))
        skip_fraction(&taken);
    pm = take_word(&taken, "pm") || take_word(&taken, "p.m.");
    if (pm || take_word(&taken, "am") || take_word(&taken, "a.m.")) {
        if (*hour < 1 || *hour > 12)
            return false;
        *hour = *hour % 12 + (pm ? 12 : 0);
    } else if (!has_minutes) {
        return false;
    }
    *calendar = taken;
    return calendar->has_clock = true;
}

/* Skips a zone's name after an offset. Go prints the zone's abbreviation there, and JavaScript
 * prints its full name in parentheses. */
static void skip_zone_remark(struct calendar *calendar) {
    const char *text = calendar->text + strspn(calendar->text, " ");
    size_t length = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");

    if (*text == '(' && strchr(text, ')'))
        calendar->text = strchr(text, ')') + 1;
    else if (length >= 3 && length <= 5 && !text[length])
        calendar->text = text + length;
}

/* Parses an offset such as "+01", "-0500", "+05:30" or "UTC+1". */
static bool take_offset(struct calendar *calendar) {
    struct calendar taken = *calendar;
    bool is_named = take_word(&taken, "UTC") || take_word(&taken, "GMT");
    char sign = *taken.text;
    struct tm parts = {0};

    if (*calendar->zone || (sign != '+' && sign != '-'))
        return false;
    if (!take_format(&taken, "%z", &parts)) {
        taken.text++;
        if (!(is_named || taken.has_clock) ||
            !(take_format(&taken, "%H:%M", &parts) || take_format(&taken, "%H", &parts)))
            return false;
        parts.tm_gmtoff = (sign == '-' ? -60L : 60L) * (parts.tm_hour * 60 + parts.tm_min);
    }
    if (labs(parts.tm_gmtoff) >= DAY || (taken.has_offset && taken.offset != parts.tm_gmtoff))
        return false;
    taken.offset = parts.tm_gmtoff;
    skip_zone_remark(&taken);
    *calendar = taken;
    return calendar->has_offset = true;
}

/* Takes a word as the name of a time zone, unless a zone or an offset was given already. */
static bool take_zone(struct calendar *calendar) {
    size_t length = strcspn(calendar->text, SEPARATORS);

    if (calendar->has_offset || *calendar->zone || length >= sizeof calendar->zone ||
        !isalpha((unsigned char)*calendar->text))
        return false;
    memcpy(calendar->zone, calendar->text, length);
    calendar->text += length;
    return true;
}

static bool take_all(struct calendar *calendar) {
    calendar->is_last = take_word(calendar, "last");
    while (*(calendar->text += strspn(calendar->text, SEPARATORS)))
        if (!take_word(calendar, "at") && !take_weekday(calendar) && !take_day(calendar) &&
            !take_clock(calendar) && !take_year(calendar) && !take_offset(calendar) &&
            !take_zone(calendar))
            return false;
    if (calendar->has_date || calendar->days_back >= 0)
        return !calendar->is_last;
    return calendar->is_last ? calendar->weekday >= 0 : calendar->has_clock;
}

/* ---- converting ---- */

static struct tm local_parts(int64_t time) {
    struct tm parts = {0};

    localtime_r(&(time_t){(time_t)time}, &parts);
    return parts;
}

/* Fills in the missing parts of the date from `now`. Returns the result in seconds since the epoch,
 * computed as if the time zone were UTC, or 0 if there is no such day. */
static int64_t complete(const struct calendar *calendar, int64_t now) {
    struct tm parts = calendar->parts, today = local_parts(now);
    int days_back = calendar->days_back;
    int64_t time;

    if (calendar->has_offset)
        gmtime_r(&(time_t){(time_t)(now + calendar->offset)}, &today);
    /* If no year is given, a month after the current one is taken to be in last year. A later day
     * of the current month stays in this year, because it is more likely a mistake. */
    if (calendar->lacks_year)
        parts.tm_year = today.tm_year - (parts.tm_mon > today.tm_mon);
    if (days_back < 0 && calendar->weekday >= 0)
        days_back = (today.tm_wday - calendar->weekday + WEEK_DAYS) % WEEK_DAYS
                        ?: WEEK_DAYS * calendar->is_last;
    if (!calendar->has_date) {
        parts.tm_year = today.tm_year;
        parts.tm_mon = today.tm_mon;
        parts.tm_mday = today.tm_mday - MAX(days_back, 0);
    }
    time = timegm(&parts);
    if (calendar->has_date && parts.tm_mon != calendar->parts.tm_mon) /* such as 30 February */
        return 0;
    return calendar->weekday < 0 || calendar->weekday == parts.tm_wday ? time : 0;
}

/* Converts a time in the zone of $TZ to seconds since the epoch. Sets calendar->problem if a change
 * of the zone's offset, as for daylight saving time, has skipped or repeated that time. */
static int64_t convert_local(struct calendar *calendar, int64_t now) {
    int64_t wall = complete(calendar, now);
    int64_t early = wall - local_parts(wall - DAY).tm_gmtoff;
    int64_t late = wall - local_parts(wall + DAY).tm_gmtoff;
    bool is_early = early + local_parts(early).tm_gmtoff == wall;
    bool is_late = late + local_parts(late).tm_gmtoff == wall;

    if (wall <= 0)
        return 0;
    if (calendar->has_clock && !is_early && !is_late)
        calendar->problem = "does not exist, because the clocks were put forward";
    if (calendar->has_clock && is_early && is_late && early != late && late <= now)
        calendar->problem =
            "occurred twice, because the clocks were put back. Add an offset such as +01:00";
    return is_late && !is_early ? late : early;
}

static int64_t convert_in_zone(struct calendar *calendar, const char *path, int64_t now) {
    const char *variable = getenv("TZ");
    _cleanup_free_ char *before = variable ? xstrdup(variable) : NULL;
    int64_t time;

    setenv("TZ", path, 1);
    tzset();
    time = convert_local(calendar, now);
    if (before)
        setenv("TZ", before, 1);
    else
        unsetenv("TZ");
    tzset();
    return time;
}

/* Looks up a zone's abbreviation. Abbreviations that the local zone uses within half a year of the
 * time `around` take precedence over the table below. */
static bool find_abbreviation(struct calendar *calendar, int64_t around) {
    static const struct {
        const char *name;
        int minutes;
    } zones[] = {
        {"Z", 0},      {"UT", 0},     {"UTC", 0},     {"GMT", 0},     {"WET", 0},    {"WEST", 60},
        {"BST", 60},   {"CET", 60},   {"CEST", 120},  {"EET", 120},   {"EEST", 180}, {"SAST", 120},
        {"MSK", 180},  {"HKT", 480},  {"SGT", 480},   {"AWST", 480},  {"JST", 540},  {"KST", 540},
        {"ACST", 570}, {"ACDT", 630}, {"AEST", 600},  {"AEDT", 660},  {"NZST", 720}, {"NZDT", 780},
        {"EST", -300}, {"EDT", -240}, {"CDT", -300},  {"MST", -420},  {"MDT", -360}, {"PST", -480},
        {"PDT", -420}, {"HST", -600}, {"AKST", -540}, {"AKDT", -480},
    };
    static const int days[] = {0, -90, 90, -180, 180};

    for (size_t i = 0; i < countof(days); i++) {
        struct tm parts = local_parts(around + (int64_t)days[i] * DAY);

        calendar->offset = parts.tm_gmtoff;
        if (parts.tm_zone && strcasecmp(calendar->zone, parts.tm_zone) == 0)
            return true;
    }
    for (size_t i = 0; i < countof(zones); i++) {
        calendar->offset = 60L * zones[i].minutes;
        if (strcasecmp(calendar->zone, zones[i].name) == 0)
            return true;
    }
    return false;
}

static int64_t convert(struct calendar *calendar, int64_t now) {
    _cleanup_free_ char *path = xasprintf(":/usr/share/zoneinfo/%s", calendar->zone);
    const char *zone = calendar->zone;
    struct stat status;
    int64_t wall;

    tzset();
    if (*zone)
        calendar->has_offset = find_abbreviation(calendar, complete(calendar, now) ?: now);
    if (calendar->has_offset) {
        wall = complete(calendar, now);
        return wall > 0 ? wall - calendar->offset : 0;
    }
    if (!*zone)
        return convert_local(calendar, now);
    if (!strchr(zone, '.') && stat(path + 1, &status) == 0 && S_ISREG(status.st_mode))
        return convert_in_zone(calendar, path, now);
    if (strcmp(zone, "CST") == 0 || strcmp(zone, "IST") == 0 || strcmp(zone, "AST") == 0)
        calendar->problem =
            "has an abbreviation that several time zones use. Give an offset such as +08:00";
    return 0;
}

int64_t calendar_parse(const char *text, int64_t now, const char **ret_problem) {
    struct calendar calendar = {.text = text, .days_back = -1, .weekday = -1};
    int64_t time;

    if (!take_all(&calendar))
        return 0;
    time = convert(&calendar, now);
    if (!calendar.problem)
        return time;
    *ret_problem = calendar.problem;
    return 0;
}
