/* Bytes as text for people (escaped) and for JSON (UTF-8 or base64). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/escape.h"

/* Whether it is UTF-8 without control characters; with `lines`, newlines and tabs are fine. */
bool text_is_printable(const uint8_t *data, size_t size, bool lines);
/* For a cell of a table: text from other nodes may hold anything that a terminal would obey. "-"
 * for an empty one. */
char *text_cell(const char *text);
/* Base64 with padding (RFC 4648 section 4). Returns a malloc'd string. */
char *text_base64(const uint8_t *data, size_t size);
/* How many characters the UTF-8 text has: its width on a terminal, near enough for a table. */
size_t text_width(const char *text);
/* The size in bytes of the first `width` characters. */
size_t text_prefix_size(const char *text, size_t width);
/* Prints one line of text, broken at spaces to fit `width` columns (0: no limit). Further lines are
 * indented by two more spaces than the first. A word is never broken. */
void text_print_wrapped(FILE *file, size_t width, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
