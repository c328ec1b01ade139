#include "base/utf8.h"

#include <string.h>

#include "base/ascii.h"
#include "base/starts_with.h"

size_t utf8_decode(const uint8_t *data, size_t size, uint32_t *ret_character) {
    static const uint32_t smallest[] = {[2] = 0x80, [3] = 0x800, [4] = 0x10000};
    uint32_t character = data[0];
    size_t length = 2 + (character >= 0xe0) + (character >= 0xf0);

    if (character < 0x80) {
        *ret_character = character;
        return 1;
    }
    if (character < 0xc0 || character >= 0xf8 || length > size)
        return 0;
    character &= 0xffU >> (length + 1);
    for (size_t i = 1; i < length; i++) {
        if ((data[i] & 0xc0) != 0x80)
            return 0;
        character = character << 6 | (data[i] & 0x3f);
    }
    if (character < smallest[length] || character > 0x10ffff ||
        (character >= 0xd800 && character <= 0xdfff))
        return 0;
    *ret_character = character;
    return length;
}

bool utf8_is_text(const uint8_t *data, size_t size) {
    size_t i = 0;

    while (i < size && ascii_run_within(data + i, size - i, 0, 0x7f, 0))
        i += ASCII_RUN;
    while (i < size) {
        uint32_t character;
        size_t length = data[i] < 0x80 ? 1 : utf8_decode(data + i, size - i, &character);

        if (length == 0 || data[i] == 0)
            return false;
        i += length;
    }
    return true;
}

bool utf16_is_likely(const void *start, size_t size) {
    const uint8_t *bytes = start;

    return size >= 2 && ((bytes[0] == 0xff && bytes[1] == 0xfe) ||
                         (bytes[0] == 0xfe && bytes[1] == 0xff) || !bytes[0] != !bytes[1]);
}

const char *utf8_skip_bom(const char *text) {
    return starts_with(text, UTF8_BOM) ? text + strlen(UTF8_BOM) : text;
}
