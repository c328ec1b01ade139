/*
 * varint: variable-length integers as in protobuf: seven bits per byte, least significant first.
 * The functions are inline because every request passes through them.
 */
#pragma once

#include "base/memory.h"

enum { VARINT_SIZE_MAX = 10 };

static inline size_t varint_size(uint64_t number) {
    return number < 0x80 ? 1 : (size_t)(63 - __builtin_clzll(number)) / 7 + 1;
}

/* Writes at most VARINT_SIZE_MAX bytes, and returns the position after them. */
static inline uint8_t *varint_put(uint8_t *to, uint64_t number) {
    for (; number >= 0x80; number >>= 7)
        *to++ = (uint8_t)(number | 0x80);
    *to++ = (uint8_t)number;
    return to;
}

/* Consumes a number from the start of `rest`. Returns false, and consumes nothing, if the number is
 * truncated or longer than `size_max` <= VARINT_SIZE_MAX bytes. */
static inline bool varint_take_within(struct bytes *rest, size_t size_max, uint64_t *ret) {
    uint64_t number = 0;

    for (size_t i = 0; i < size_max && i < rest->size; i++) {
        number |= (uint64_t)(rest->data[i] & 0x7f) << (7 * i);
        if (rest->data[i] < 0x80) {
            *rest = (struct bytes){rest->data + i + 1, rest->size - i - 1};
            *ret = number;
            return true;
        }
    }
    return false;
}

static inline bool varint_take(struct bytes *rest, uint64_t *ret) {
    return varint_take_within(rest, VARINT_SIZE_MAX, ret);
}
