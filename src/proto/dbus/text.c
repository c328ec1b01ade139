#include "proto/dbus/text.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/utf8.h"

static bool is_noncharacter(uint32_t character) {
    return (character >= 0xfdd0 && character <= 0xfdef) || (character & 0xfffe) == 0xfffe;
}

/* Bytes of the valid character at the begin of the text; 0: there is none. */
static size_t character_size(const uint8_t *text, size_t size) {
    uint32_t character;
    size_t length = utf8_decode(text, size, &character);

    return length > 0 && character != 0 && !is_noncharacter(character) ? length : 0;
}

bool text_valid(const void *data, size_t size) {
    const uint8_t *text = data;

    while (size > 0) {
        size_t length = character_size(text, size);

        if (length == 0)
            return false;
        text += length;
        size -= length;
    }
    return true;
}

char *text_clean(const char *text) {
    size_t size = strlen(text);
    char *copy = xstrdup(text);

    for (size_t i = 0; i < size;) {
        size_t length = character_size((const uint8_t *)text + i, size - i);

        if (length == 0)
            copy[i] = '?';
        i += length ? length : 1;
    }
    return copy;
}

char *text_quote(const void *data, size_t size) {
    enum { SHOWN_MAX = 100 };
    const uint8_t *text = data;
    struct buffer quoted = BUFFER_NULL;
    size_t at = 0;

    buffer_append(&quoted, "\"", 1);
    while (at < size && at < SHOWN_MAX) {
        size_t length = character_size(text + at, size - at);
        char escaped[5];

        if (length > 0 && text[at] >= ' ' && text[at] != 0x7f) {
            buffer_append(&quoted, text + at, length);
            at += length;
            continue;
        }
        snprintf(escaped, sizeof escaped, "\\x%02x", text[at++]);
        buffer_append(&quoted, escaped, 4);
    }
    if (at < size)
        buffer_append(&quoted, "...", 3);
    buffer_append(&quoted, "\"", 2); /* with the NUL */
    return (char *)quoted.data;
}

int text_append(sd_bus_message *message, const ProtobufCBinaryData *text) {
    char *space;
    int r = sd_bus_message_append_string_space(message, text->len, &space);

    if (r < 0)
        return r;
    if (text->len > 0)
        memcpy(space, text->data, text->len);
    space[text->len] = 0;
    return 0;
}

int text_append_clean(sd_bus_message *message, const char *text) {
    _cleanup_free_ char *clean = text_clean(text);
    int r = sd_bus_message_append_basic(message, SD_BUS_TYPE_STRING, clean);

    return r < 0 ? r : 0;
}
