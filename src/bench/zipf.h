/*
 * zipf: random ranks with a Zipf distribution, which models how programs use keys. The probability
 * of rank k is proportional to 1 / k^0.99. The method is rejection-inversion (Hörmann, Derflinger:
 * Rejection-inversion to generate variates from monotone discrete distributions, 1996), which needs
 * no table.
 */
#pragma once

#include <stdint.h>

struct zipf {
    uint32_t count;
    double first, last; /* the bounds of the density's integral */
    double accepted;    /* a sample at most this far below its rank is always accepted */
};

void zipf_init(struct zipf *zipf, uint32_t count);
/* Returns a rank from 1 to `count`. `random` returns 64 random bits, and may be called more than
 * once. */
uint32_t zipf_choose(const struct zipf *zipf, uint64_t (*random)(void *data), void *data);
