/* filter: a Bloom filter in which all bits of a key are in one line of 64 bytes, so a lookup needs
 * only one block of the filter. With 10 bits per key, about 1% of absent keys pass. */
#pragma once

#include <stdint.h>

enum { FILTER_LINE_SIZE = 64, FILTER_KEYS_PER_LINE = 51, FILTER_PROBES = 6 };

static inline uint64_t filter_line(uint32_t hash, uint64_t lines) {
    return hash * lines >> 32;
}

static inline unsigned filter_bit(uint32_t hash, unsigned probe) {
    return (hash * 0xc4ceb9fe1a85ec53ULL >> (55 - 9 * probe)) & 511;
}

static inline void filter_add(uint8_t *line, uint32_t hash) {
    for (unsigned i = 0; i < FILTER_PROBES; i++)
        line[filter_bit(hash, i) / 8] |= 1U << filter_bit(hash, i) % 8;
}

static inline bool filter_may_have(const uint8_t *line, uint32_t hash) {
    for (unsigned i = 0; i < FILTER_PROBES; i++)
        if (!(line[filter_bit(hash, i) / 8] & 1U << filter_bit(hash, i) % 8))
            return false;
    return true;
}
