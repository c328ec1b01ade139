#include "base/time_unit.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "base/memory.h"

#define DIGITS "0123456789"
constexpr uint64_t SECOND = 1000000;
constexpr uint64_t DAY = SECOND * 24 * 3600;
constexpr uint64_t YEAR = DAY * 1461 / 4;

enum { NAMES_MAX = 6 };

uint64_t time_unit_take(const char **text) {
    static const struct {
        const char *names[NAMES_MAX];
        uint64_t microseconds;
    } units[] = {
        {{"us", "usec"}, 1},
        {{"ms", "msec"}, 1000},
        {{"s", "sec", "secs", "second", "seconds", ""}, SECOND},
        {{"m", "min", "mins", "minute", "minutes"}, 60 * SECOND},
        {{"h", "hr", "hrs", "hour", "hours"}, 3600 * SECOND},
        {{"d", "day", "days"}, DAY},
        {{"w", "week", "weeks"}, 7 * DAY},
        {{"M", "month", "months"}, YEAR / 12},
        {{"y", "year", "years"}, YEAR},
    };
    size_t length = 0;

    while (isalpha((unsigned char)(*text)[length]))
        length++;
    for (size_t i = 0; i < countof(units); i++)
        for (size_t j = 0; j < NAMES_MAX && units[i].names[j]; j++)
            if (strlen(units[i].names[j]) == length &&
                (length > 2 ? strncasecmp : strncmp)(*text, units[i].names[j], length) == 0) {
                *text += length;
                return units[i].microseconds;
            }
    return 0;
}

/* Returns the unit that people leave out after a number of `unit`, or NULL if that is the second.
 */
static const char *unit_below(uint64_t unit) {
    if (unit <= SECOND)
        return "ms";
    return unit < 3600 * SECOND ? NULL : unit < DAY ? "min" : unit == DAY ? "h" : "d";
}

char *time_span_doubt(const char *text) {
    uint64_t previous = 0;

    for (const char *at = text + strcspn(text, DIGITS); *at; at += strcspn(at, DIGITS)) {
        const char *end = at + strspn(at, DIGITS "."), *letters = end + strspn(end, " \t");
        const int size = (int)(end - text);
        const char *next;
        uint64_t unit;

        at = letters;
        unit = time_unit_take(&at);
        next = at + strcspn(at, DIGITS);
        if (unit == 0)
            return NULL;
        if (at == letters + 1 && *letters == 'M')
            return xasprintf("may mean %.*smin%s or %.*smonths%s", size, text, at, size, text, at);
        if (at == letters && *at && at != next)
            return NULL; /* invalid, as "1,5" is */
        if (at == letters && *next)
            return xasprintf("may mean %.*s%s or the sum %.*ss %s", size, text, next, size, text,
                             next);
        if (at == letters && previous > 0 && unit_below(previous))
            return xasprintf("may mean %.*s%s or %.*ss", size, text, unit_below(previous), size,
                             text);
        previous = unit;
    }
    return NULL;
}
