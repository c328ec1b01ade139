/* utf8: decoding and validation as defined by RFC 3629. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/*
 * Decodes the first character of `size` > 0 bytes and returns its length in bytes. Returns 0 for a
 * malformed or truncated sequence, an overlong form, a surrogate, or a value above U+10FFFF.
 */
size_t utf8_decode(const uint8_t *data, size_t size, uint32_t *ret_character);

/* Whether the bytes are valid UTF-8 without NUL, and so can be used as a C string. */
bool utf8_is_text(const uint8_t *data, size_t size);

/* The byte order mark that some editors write at the start of a file. */
#define UTF8_BOM "\xef\xbb\xbf"
/* Whether a file that starts with these bytes looks like UTF-16: it has that byte order mark, or
 * exactly one of its first two bytes is NUL. */
bool utf16_is_likely(const void *start, size_t size);
/* Returns the text after a leading byte order mark, or all of it. */
const char *utf8_skip_bom(const char *text);
