#include "base/escape.h"

#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

bool escape_is_control(uint32_t character) {
    if (character < 0x20 || (character >= 0x7f && character <= 0x9f))
        return true; /* the control characters of ASCII and Latin-1 */
    if (character >= 0x202a && character <= 0x202e)
        return true;                                   /* these override the direction of text */
    return character >= 0x2066 && character <= 0x2069; /* bidirectional isolates */
}

static bool is_line_separator(uint32_t character) {
    return character == 0x2028 || character == 0x2029;
}

char *escape_line(char *buffer, size_t size, const char *text) {
    const uint8_t *at = (const uint8_t *)text, *end = at + strlen(text);
    size_t used = 0;

    while (at < end) {
        uint32_t character;
        size_t length = utf8_decode(at, (size_t)(end - at), &character);
        bool is_safe = length > 0 && !escape_is_control(character) && !is_line_separator(character);
        size_t needed = is_safe ? length : strlen("\\xNN");

        if (needed >= size - used)
            break;
        if (is_safe)
            memcpy(buffer + used, at, length);
        else
            snprintf(buffer + used, needed + 1, "\\x%02x", *at);
        used += needed;
        at += is_safe ? length : 1;
    }
    buffer[used] = 0;
    return buffer;
}

/* Returns the letter that follows the backslash in this byte's escape sequence, or 0 if it has
 * none. */
static char short_escape(uint8_t byte) {
    switch (byte) {
    case '\\':
        return '\\';
    case '\n':
        return 'n';
    case '\r':
        return 'r';
    case '\t':
        return 't';
    default:
        return 0;
    }
}

static char *escape_bytes(const uint8_t *data, size_t size, bool within_quotes) {
    char *text = xmalloc(size * 4 + 1), *end = text;

    for (size_t i = 0; i < size;) {
        uint32_t character = 0;
        size_t length = utf8_decode(data + i, size - i, &character);

        if (short_escape(data[i])) {
            *end++ = '\\';
            *end++ = short_escape(data[i++]);
        } else if (length > 0 && !escape_is_control(character) &&
                   !(within_quotes && character == '"')) {
            end = mempcpy(end, data + i, length);
            i += length;
        } else {
            /* Escape every byte of a multibyte control character, or the next iteration would start
             * in its middle. */
            for (size_t n = length > 0 ? length : 1; n > 0; n--, i++) {
                static const char digits[] = "0123456789abcdef";

                end = mempcpy(end, (char[]){'\\', 'x', digits[data[i] >> 4], digits[data[i] & 15]},
                              4);
            }
        }
    }
    *end = 0;
    return text;
}

char *text_escape(const uint8_t *data, size_t size) {
    return escape_bytes(data, size, false);
}

/* A quotation mark is escaped too, so that a key cannot pose as the rest of the message. */
char *escape_quoted(struct bytes text, size_t size_max) {
    bool is_cut = text.size > size_max;
    _cleanup_free_ char *start = escape_bytes(text.data, is_cut ? size_max : text.size, true);

    return xasprintf("\"%s\"%s", start, is_cut ? "..." : "");
}

char *escape_excerpt(struct bytes key) {
    enum { EXCERPT_SIZE = 100 };

    return escape_quoted(key, EXCERPT_SIZE);
}

bool escape_is_needed(const char *text) {
    size_t size = strlen(text) + 1;
    _cleanup_free_ char *escaped = xmalloc(size);

    return strcmp(escape_line(escaped, size, text), text) != 0;
}
