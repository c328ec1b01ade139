/* time_unit: the units of time spans, as in systemd.time(7). */
#pragma once

#include <stdint.h>

/* Reads the letters at *text, moves past them, and returns the microseconds in that unit. Without
 * letters, the unit is the second. Returns 0 if there is no such unit. */
uint64_t time_unit_take(const char **text);

/* Some time spans are valid for systemd, but people usually mean something else, as with "1h30",
 * "1 000" and "30M". For those, returns a malloc'd clause with both readings, and otherwise NULL.
 */
char *time_span_doubt(const char *text);
