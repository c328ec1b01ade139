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

/* How a byte is written if it is not part of a printable multibyte character. This is a table,
 * because branches on binary data would be mispredicted. */
struct byte_form {
    char text[4];
    uint32_t size;
};

#define IS_PLAIN(b) ((b) >= ' ' && (b) <= '~' && (b) != '\\')
#define LETTER(b) \
    ((b) == '\\' ? '\\' : (b) == '\n' ? 'n' : (b) == '\r' ? 'r' : (b) == '\t' ? 't' : 'x')
#define DIGIT(n) ((n) < 10 ? '0' + (n) : 'a' - 10 + (n))
#define FORM_SIZE(b) (IS_PLAIN(b) ? 1 : LETTER(b) == 'x' ? 4 : 2)
#define FORM(b) \
    {{IS_PLAIN(b) ? (char)(b) : '\\', LETTER(b), DIGIT((b) / 16), DIGIT((b) % 16)}, FORM_SIZE(b)}
#define FORMS_4(b) FORM(b), FORM((b) + 1), FORM((b) + 2), FORM((b) + 3)
#define FORMS_16(b) FORMS_4(b), FORMS_4((b) + 4), FORMS_4((b) + 8), FORMS_4((b) + 12)
#define FORMS_64(b) FORMS_16(b), FORMS_16((b) + 16), FORMS_16((b) + 32), FORMS_16((b) + 48)

static const struct byte_form byte_forms[256] = {FORMS_64(0), FORMS_64(64), FORMS_64(128),
                                                 FORMS_64(192)};

/* Writes four bytes, and returns the end of those that count. */
static char *append_byte(char *end, uint8_t byte) {
    memcpy(end, byte_forms[byte].text, sizeof byte_forms[byte].text);
    return end + byte_forms[byte].size;
}

/* One test for the two bytes at `data`, which binary data rarely passes. */
static bool may_begin_multibyte(const uint8_t *data) {
    return ((data[0] << 8 | data[1]) & 0xc0c0) == 0xc080;
}

/* Returns the length of the printable multibyte character at `data`, or 0 if there is none. */
static size_t printable_multibyte(const uint8_t *data, size_t size) {
    uint32_t character;
    size_t length;

    if (size < 2 || !may_begin_multibyte(data))
        return 0;
    length = utf8_decode(data, size, &character);
    return length > 0 && !escape_is_control(character) ? length : 0;
}

static char *escape_bytes(const uint8_t *data, size_t size, bool within_quotes) {
    char *text = xmalloc(size * 4 + 1), *end = text;

    for (size_t i = 0; i < size;) {
        const size_t stop = MIN(size - 1, i + 2 * ASCII_RUN);
        size_t length;

        if (!within_quotes && ascii_run_within(data + i, size - i, ' ', '~', '\\')) {
            end = mempcpy(end, data + i, ASCII_RUN);
            i += ASCII_RUN;
            continue;
        }
        for (; !within_quotes && i < stop && !may_begin_multibyte(data + i); i++)
            end = append_byte(end, data[i]);
        length = printable_multibyte(data + i, size - i);
        if (length == 0 && within_quotes && data[i] == '"')
            end = stpcpy(end, "\\x22");
        else if (length == 0)
            end = append_byte(end, data[i]);
        for (size_t k = 0; k < length; k++)
            *end++ = (char)data[i + k];
        i += length ?: 1;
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

char *text_put_hex(char *text, const void *data, size_t size) {
    static const char digits[] = "0123456789abcdef";
    const uint8_t *bytes = data;

    for (size_t i = 0; i < size; i++) {
        *text++ = digits[bytes[i] >> 4];
        *text++ = digits[bytes[i] & 0xf];
    }
    *text = 0;
    return text;
}
