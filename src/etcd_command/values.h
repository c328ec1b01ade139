/* The syntax of values in Go's flag package. Each parser returns false if the text is invalid. */
#pragma once

#include <stdint.h>

/* Accepts 1, t, T, true, TRUE and True, and the same forms of false. */
bool go_boolean_parse(const char *text, int64_t *ret);
/* Accepts an integer, which may have a sign, a prefix (0b, 0o, 0 or 0x), and underscores between
 * its digits. Numbers from 2^63 to 2^64 - 1, which stand for "no limit", become INT64_MAX. */
bool go_integer_parse(const char *text, int64_t *ret);
/* Accepts "0", or numbers with the units ns, us, ms, s, m and h, as in "1h30m" or "-1.5s". */
bool go_duration_parse(const char *text, int64_t *ret_ns);
