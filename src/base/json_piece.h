/* json_piece: strict parsing with json-c. It is inline so that only its users link that library. */
#pragma once

#include <ctype.h>
#include <json-c/json.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { JSON_PAIR_SIZE = 12 }; /* two escapes of the form \uD83D */

/* The caller creates and frees the tokener, and sets the flags. */
struct json_pieces {
    struct json_tokener *tokener;
    int flags;
    char held[JSON_PAIR_SIZE + 1]; /* the start of what may be an escaped surrogate pair */
    size_t held_size;

    /* The results of the last call. */
    size_t used;               /* bytes of its text */
    bool is_complete;          /* `value` is set, and belongs to the caller */
    struct json_object *value; /* NULL for null */
    const char *error;         /* NULL: none */
};

/* Whether the text, which starts with a backslash, may start with an escaped surrogate. */
static inline bool json_may_be_surrogate(const uint8_t *text, size_t size) {
    return (size < 2 || text[1] == 'u') && (size < 3 || tolower(text[2]) == 'd') &&
           (size < 4 || (isxdigit(text[3]) && text[3] >= '8'));
}

static inline void json_feed(struct json_pieces *pieces, int flags, const void *text, size_t size) {
    enum json_tokener_error error;

    json_tokener_set_flags(pieces->tokener, flags);
    pieces->value = json_tokener_parse_ex(pieces->tokener, text, (int)size);
    error = json_tokener_get_error(pieces->tokener);
    pieces->is_complete = error == json_tokener_success;
    if (!pieces->is_complete && error != json_tokener_continue)
        pieces->error = json_tokener_error_desc(error);
}

/* json-c before 0.19 turns some valid pairs into U+FFFD, and every release does so with a lone
 * half. So it gets a pair as UTF-8, and a lone half is an error. */
static inline void json_hold(struct json_pieces *pieces, uint8_t byte) {
    static const char hex[] = "0123456789abcdefABCDEF";
    static const char *const pair[JSON_PAIR_SIZE] = {"\\", "u", "dD", "89abAB",   hex, hex,
                                                     "\\", "u", "dD", "cdefCDEF", hex, hex};
    const size_t size = ++pieces->held_size;

    pieces->held[size - 1] = (char)byte;
    if (!json_may_be_surrogate((const uint8_t *)pieces->held, size)) {
        pieces->held_size = 0;
        json_feed(pieces, pieces->flags, pieces->held, size);
    } else if (byte == 0 || !strchr(pair[size - 1], byte)) {
        pieces->error = "half of an escaped surrogate pair";
    } else if (size == JSON_PAIR_SIZE) {
        const unsigned long code = 0x10000 + (strtoul(pieces->held + 2, NULL, 16) & 0x3ff) * 0x400 +
                                   (strtoul(pieces->held + 8, NULL, 16) & 0x3ff);
        const uint8_t utf8[] = {(uint8_t)(0xf0 | code >> 18), (uint8_t)(0x80 | (code >> 12 & 0x3f)),
                                (uint8_t)(0x80 | (code >> 6 & 0x3f)),
                                (uint8_t)(0x80 | (code & 0x3f))};

        pieces->held_size = 0;
        json_feed(pieces, pieces->flags & ~JSON_TOKENER_STRICT, utf8, sizeof utf8);
    }
}

/*
 * Parses a start of the `size` > 0 bytes. Unless the value is then complete or invalid, call it
 * again with what follows the bytes that were used.
 *
 * Where char is signed, json-c 0.18 mistakes bytes above 0x7f for control characters, which
 * JSON_TOKENER_STRICT forbids in strings. This function therefore turns that flag off from such a
 * byte up to the next quote or real control character. Outside a string, such a byte is an error
 * with or without the flag.
 */
static inline void json_parse_piece(struct json_pieces *pieces, const uint8_t *text, size_t size) {
    const bool is_lenient = text[0] > 0x7f;
    size_t end = 0;

    if (pieces->held_size > 0 || (text[0] == '\\' && json_may_be_surrogate(text, size))) {
        json_hold(pieces, text[0]);
        pieces->used = 1;
        return;
    }
    while (end < size && (is_lenient ? text[end] >= ' ' && text[end] != '"' && text[end] != '\''
                                     : text[end] <= 0x7f)) {
        if (text[end] == '\\' && json_may_be_surrogate(text + end, size - end))
            break;
        end += text[end] == '\\' ? 2 : 1;
    }
    json_feed(pieces, is_lenient ? pieces->flags & ~JSON_TOKENER_STRICT : pieces->flags, text, end);
    pieces->used = json_tokener_get_parse_end(pieces->tokener);
}
