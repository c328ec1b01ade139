#include "base/base64.h"

void base64_encode(struct bytes bytes, char *to) {
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t left = bytes.size - i;
        uint32_t group = (uint32_t)bytes.data[i] << 16;

        if (left > 1)
            group |= (uint32_t)bytes.data[i + 1] << 8;
        if (left > 2)
            group |= bytes.data[i + 2];
        *to++ = digits[group >> 18];
        *to++ = digits[group >> 12 & 63];
        *to++ = left > 1 ? digits[group >> 6 & 63] : '=';
        *to++ = left > 2 ? digits[group & 63] : '=';
    }
}

bool base64_decode(struct bytes text, uint8_t *to, size_t *ret_size) {
    /* A digit's value minus its character code; 0 for other characters. */
    static const int16_t offsets[256] = {
        ['A' ... 'Z'] = -'A', ['a' ... 'z'] = 26 - 'a', ['0' ... '9'] = 52 - '0', ['+'] = 62 - '+',
        ['-'] = 62 - '-',     ['/'] = 63 - '/',         ['_'] = 63 - '_',
    };
    size_t size = 0, padding = 0;
    uint32_t group = 0, bits = 0;

    for (size_t i = 0; i < text.size; i++) {
        uint8_t character = text.data[i];

        if (offsets[character] == 0 || padding > 0) {
            if (character != '=' && character != '\r' && character != '\n')
                return false;
            padding += character == '=';
            continue;
        }
        group = group << 6 | (uint32_t)(character + offsets[character]);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            to[size++] = (uint8_t)(group >> bits);
        }
    }
    if (bits == 6 || (padding > 0 && padding != bits / 2))
        return false;
    *ret_size = size;
    return true;
}

bool base64_decode_strict(struct bytes text, uint8_t *to, size_t *ret_size) {
    _cleanup_free_ uint8_t *digits = xmalloc(text.size + 1);
    _cleanup_free_ char *encoded = xmalloc(text.size + 1);
    size_t count = 0, size;

    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] != ' ' && (text.data[i] < '\t' || text.data[i] > '\r'))
            digits[count++] = text.data[i];
    if (!base64_decode((struct bytes){digits, count}, to, &size) ||
        base64_encoded_size(size) != count)
        return false;
    base64_encode((struct bytes){to, size}, encoded);
    if (memcmp(encoded, digits, count) != 0)
        return false;
    *ret_size = size;
    return true;
}
