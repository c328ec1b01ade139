/* escape: makes untrusted text safe for a terminal, or for one line of a log. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/memory.h"

/* Whether a terminal may act on the character: C0, DEL, C1 and bidirectional overrides. */
bool escape_is_control(uint32_t character);

/*
 * Copies `text` into a buffer of `size` > 0 bytes. Invalid UTF-8, control characters, line
 * separators and bidirectional overrides become \xNN, byte by byte. Backslashes are kept, so
 * escaping twice changes nothing. Truncates at a character boundary. Returns `buffer`.
 */
char *escape_line(char *buffer, size_t size, const char *text);
/* Whether escape_line() would change the text. */
bool escape_is_needed(const char *text);

/*
 * Escapes bytes so that they can be shown on a terminal and read back. Printable UTF-8 stays; the
 * rest becomes \\, \n, \r, \t or \xNN. Returns a malloc'd string.
 */
char *text_escape(const uint8_t *data, size_t size);
/* Writes two lower-case hexadecimal digits for each byte, and a NUL. Returns the NUL's address. */
char *text_put_hex(char *text, const void *data, size_t size);
/* Quotes `text` for a message, with the escapes of text_escape(). A text of more than `size_max`
 * bytes is truncated, and "..." follows the closing quote. Returns a malloc'd string. */
char *escape_quoted(struct bytes text, size_t size_max);
/* Calls escape_quoted() for the first 100 bytes of a key. */
char *escape_excerpt(struct bytes key);
