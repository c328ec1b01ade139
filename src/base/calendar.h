/* calendar: reads a date, a time of day and a time zone, in any order and in the notations of
 * date(1), of common logs and of everyday English. Private to moment.c. */
#pragma once

#include <stdint.h>

/* Returns seconds since the epoch, or 0 or less. If the text is refused because it has two meanings
 * or names a time that was skipped, *ret_problem is set to the end of a sentence that says so. */
int64_t calendar_parse(const char *text, int64_t now, const char **ret_problem);
