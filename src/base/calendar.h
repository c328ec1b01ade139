/* calendar: reads a date, a time of day and a time zone, in any order and in the notations of
 * date(1), of common logs and of everyday English. Private to moment.c. */
#pragma once

#include <stdint.h>

/* Parses `text`, and returns seconds since the epoch, or 0 or less if the text is refused. If the
 * text is ambiguous, or names a time that a clock change has skipped, *ret_problem is set to the
 * reason. That is the end of a sentence, such as "does not exist, because ...". */
int64_t calendar_parse(const char *text, int64_t now, const char **ret_problem);
