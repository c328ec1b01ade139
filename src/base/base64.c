#include "base/base64.h"

static inline void encode_group(const uint8_t bytes[3], char *to) {
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const uint32_t group = (uint32_t)bytes[0] << 16 | (uint32_t)bytes[1] << 8 | bytes[2];

    to[0] = digits[group >> 18];
    to[1] = digits[group >> 12 & 63];
    to[2] = digits[group >> 6 & 63];
    to[3] = digits[group & 63];
}

void base64_encode(struct bytes bytes, char *to) {
    for (; bytes.size >= 3; bytes.data += 3, bytes.size -= 3, to += 4)
        encode_group(bytes.data, to);
    if (bytes.size == 0)
        return;
    encode_group((uint8_t[]){bytes.data[0], bytes.size > 1 ? bytes.data[1] : 0, 0}, to);
    memset(to + 1 + bytes.size, '=', 3 - bytes.size);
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
