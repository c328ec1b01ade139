/* escape: makes untrusted text safe for one line of a log. */
#pragma once

#include <stddef.h>

/*
 * Copies `text` into a buffer of `size` > 0 bytes. Invalid UTF-8, control characters, line
 * separators and bidirectional overrides become \xNN, byte by byte. Backslashes are kept, so
 * escaping twice changes nothing. Truncates at a character boundary. Returns `buffer`.
 */
char *escape_line(char *buffer, size_t size, const char *text);
