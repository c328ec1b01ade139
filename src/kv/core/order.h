/* order: compares numbers for sorting. */
#pragma once

#include <stdint.h>

static inline int order_of(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}
