/* base64: the encoding of RFC 4648. */
#pragma once

#include "base/memory.h"

static inline size_t base64_encoded_size(size_t size) {
    return (size + 2) / 3 * 4;
}

static inline size_t base64_decoded_max(size_t size) {
    return size / 4 * 3 + 2;
}

/* Writes base64_encoded_size() characters, with padding and without NUL. */
void base64_encode(struct bytes bytes, char *to);
/* Accepts the standard and the URL-safe alphabet, line breaks, and missing padding. Writes at most
 * base64_decoded_max() bytes. */
bool base64_decode(struct bytes text, uint8_t *to, size_t *ret_size);
/* Accepts only what base64_encode() writes, with white space anywhere. */
bool base64_decode_strict(struct bytes text, uint8_t *to, size_t *ret_size);
