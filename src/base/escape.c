#include "base/escape.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/ascii.h"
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

/* Appends a byte that is not part of a printable multibyte character. Writes up to five bytes, and
 * returns the end of those that count. It uses tables, because branches on binary data would be
 * mispredicted. */
static char *append_byte(char *end, uint8_t byte) {
    enum { PLAIN, BACKSLASH, NEWLINE, RETURN, TAB, HEX };
    static const uint8_t kinds[256] = {
        [0 ... 8] = HEX, ['\t'] = TAB,      ['\n'] = NEWLINE,   [11 ... 12] = HEX,
        ['\r'] = RETURN, [14 ... 31] = HEX, ['\\'] = BACKSLASH, [127 ... 255] = HEX,
    };
    static const uint8_t sizes[] = {[PLAIN] = 1, [BACKSLASH... TAB] = 2, [HEX] = 4};
    static const char letters[] = " \\nrtx", digits[] = "0123456789abcdef";
    uint8_t kind = kinds[byte];

    end[0] = '\\';
    end[1] = letters[kind];
    end[2] = digits[byte >> 4];
    end[3] = digits[byte & 15];
    end[kind == PLAIN ? 0 : 4] = (char)byte;
    return end + sizes[kind];
}

/* Returns the length of the printable multibyte character at `data`, or 0 if there is none. */
static size_t printable_multibyte(const uint8_t *data, size_t size) {
    uint32_t character;
    size_t length;

    /* One test for both bytes, which binary data rarely passes. */
    if (size < 2 || ((data[0] << 8 | data[1]) & 0xc0c0) != 0xc080)
        return 0;
    length = utf8_decode(data, size, &character);
    return length > 0 && !escape_is_control(character) ? length : 0;
}

static char *escape_bytes(const uint8_t *data, size_t size, bool within_quotes) {
    char *text = xmalloc(size * 4 + 1), *end = text;

    for (size_t i = 0; i < size;) {
        if (!within_quotes && ascii_run_within(data + i, size - i, ' ', '~', '\\')) {
            end = mempcpy(end, data + i, ASCII_RUN);
            i += ASCII_RUN;
            continue;
        }
        for (size_t stop = MIN(size, i + ASCII_RUN); i < stop;) {
            size_t length = printable_multibyte(data + i, size - i);

            if (length > 0)
                end = mempcpy(end, data + i, length);
            else if (within_quotes && data[i] == '"')
                end = stpcpy(end, "\\x22");
            else
                end = append_byte(end, data[i]);
            i += length ?: 1;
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
