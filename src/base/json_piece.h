/* json_piece: strict parsing with json-c. It is inline so that only its users link that library. */
#pragma once

#include <json-c/json.h>
#include <stdint.h>

/*
 * Like json_tokener_parse_ex() with these flags, but may stop with json_tokener_continue before the
 * end of the text. Call it again with what follows json_tokener_get_parse_end().
 *
 * Where char is signed, json-c 0.18 mistakes bytes above 0x7f for control characters, which
 * JSON_TOKENER_STRICT forbids in strings. This function therefore turns that flag off from such a
 * byte up to the next quote or real control character. Outside a string, such a byte is an error
 * with or without the flag.
 */
static inline struct json_object *json_parse_piece(struct json_tokener *tokener, int flags,
                                                   const uint8_t *text, size_t size) {
    size_t end = 0;

    if (size > 0 && text[0] > 0x7f) {
        flags &= ~JSON_TOKENER_STRICT;
        while (end < size && text[end] >= ' ' && text[end] != '"' && text[end] != '\'')
            end++;
    } else {
        while (end < size && text[end] <= 0x7f)
            end++;
    }
    json_tokener_set_flags(tokener, flags);
    return json_tokener_parse_ex(tokener, (const char *)text, (int)end);
}
