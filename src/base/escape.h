/* escape: makes untrusted text safe for one line of a log. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Whether a terminal may act on the character: C0, DEL, C1 and bidirectional overrides. */
bool escape_is_control(uint32_t character);

/*
 * Copies `text` into a buffer of `size` > 0 bytes. Invalid UTF-8, control characters, line
 * separators and bidirectional overrides become \xNN, byte by byte. Backslashes are kept, so
 * escaping twice changes nothing. Truncates at a character boundary. Returns `buffer`.
 */
char *escape_line(char *buffer, size_t size, const char *text);
