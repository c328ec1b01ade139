#include "base/moment.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/calendar.h"
#include "base/memory.h"
#include "base/starts_with.h"
#include "base/time_unit.h"

/* ---- time spans ---- */

double seconds_parse(const char *text) {
    _cleanup_free_ char *doubt = time_span_doubt(text);
    double seconds = 0;

    if (doubt)
        return 0;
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
        if (starts_with(text, "and ") || starts_with(text, ", "))
            text = strchr(text, ' ');
    } while (*text);
    return seconds;
}

/* ---- times; the functions return 0 or less for an invalid one ---- */

static int64_t parse_before(const char *span, size_t length, int64_t now) {
    size_t article = strncasecmp(span, "a ", 2) == 0 ? 1 : strncasecmp(span, "an ", 3) == 0 ? 2 : 0;
    _cleanup_free_ char *copy =
        xasprintf("%s%.*s", article > 0 ? "1" : "", (int)(length - article), span + article);
    double seconds = length > article ? seconds_parse(copy) : 0;

    return seconds > 0 && seconds < (double)now ? now - (int64_t)seconds : 0;
}

static int64_t parse_epoch(const char *text) {
    char *end;
    int64_t time = isdigit((unsigned char)*text) ? strtoll(text, &end, 10) : 0;

    if (time > 0 && end[0] == '.' && isdigit((unsigned char)end[1]))
        end += 1 + strspn(end + 1, "0123456789");
    return time > 0 && !*end ? time : 0;
}

/* Returns a malloc'd copy of `text` with white space trimmed, and reduced to single spaces. Pasted
 * text may have space around it, and browsers put a no-break space before "PM". */
static char *normalize_spaces(const char *text) {
    char *copy = xstrdup(text), *end = copy;

    while (*text) {
        size_t space = isspace((unsigned char)*text)     ? 1
                       : strncmp(text, "\u00a0", 2) == 0 ? 2
                       : strncmp(text, "\u202f", 3) == 0 ? 3
                                                         : 0;

        if (space == 0)
            *end++ = *text++;
        else if (end > copy && end[-1] != ' ')
            *end++ = ' ';
        text += space;
    }
    end[end > copy && end[-1] == ' ' ? -1 : 0] = 0;
    return copy;
}

static int64_t parse_time(const char *typed, int64_t now, const char **ret_problem) {
    _cleanup_free_ char *text = normalize_spaces(typed);
    size_t length = strlen(text);

    if (!text[strspn(text, "0123456789")]) /* a revision */
        return 0;
    if (strcasecmp(text, "now") == 0)
        return now + 1;
    if (*text == '@')
        return parse_epoch(text + 1);
    if (*text == '-') /* not "-5", which could mean five revisions ago */
        return isalpha((unsigned char)text[length - 1]) ? parse_before(text + 1, length - 1, now)
                                                        : 0;
    if (length > 4 && strcasecmp(text + length - 4, " ago") == 0)
        return parse_before(text, length - 4, now);
    return calendar_parse(text, now, ret_problem);
}

bool point_parse(const char *text, int64_t now, struct point *ret) {
    struct point point = {0};
    const char *problem;

    errno = 0;
    if (text[strspn(text, "0123456789")])
        point.time = parse_time(text, now, &problem);
    else
        point.revision = strtoull(text, NULL, 10);
    if (point.revision > 0 ? errno != 0 : point.time <= 0 || point.time > now + 1)
        return false;
    *ret = point;
    return true;
}

char *point_explain(const char *text, int64_t now) {
    const char *problem = NULL;
    int64_t time = parse_time(text, now, &problem);
    const char *ago = strcasestr(text, " ago");
    _cleanup_free_ char *span =
        xasprintf("%.*s", (int)(ago ? (size_t)(ago - text) : strlen(text)), text);
    _cleanup_free_ char *doubt = time <= 0 && (*text == '-' || ago) ? time_span_doubt(span) : NULL;

    problem = problem ?: doubt;
    if (problem)
        return xasprintf("\"%s\" %s.", text, problem);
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
