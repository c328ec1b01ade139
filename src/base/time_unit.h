/* time_unit: the units of time spans, as in systemd.time(7). */
#pragma once

#include <stdint.h>

/* Reads the letters at *text, moves past them, and returns the microseconds in that unit. Without
 * letters, the unit is the second. Returns 0 if there is no such unit. */
uint64_t time_unit_take(const char **text);
