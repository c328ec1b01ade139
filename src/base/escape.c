#include "base/escape.h"

#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

bool escape_is_control(uint32_t character) {
    return character < 0x20 || (character >= 0x7f && character <= 0x9f) ||
           (character >= 0x202a && character <= 0x202e) ||
           (character >= 0x2066 && character <= 0x2069);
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
