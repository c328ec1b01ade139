/*
 * zipf: random numbers of which few come often, as the keys that programs use do: the k-th most
 * frequent one comes with a probability in proportion to 1 / k^0.99. By rejection-inversion
 * (Hörmann, Derflinger: Rejection-inversion to generate variates from monotone discrete
 * distributions, 1996), which needs no table.
 */
#pragma once

#include <stdint.h>

struct zipf {
    uint32_t count;
    double first, last; /* the integral at the ends */
    double accepted;    /* so far below its rank nothing is rejected */
};

void zipf_init(struct zipf *zipf, uint32_t count);
/* A rank from 1 to `count`; `random` gives 64 random bits and may be called more than once. */
uint32_t zipf_choose(const struct zipf *zipf, uint64_t (*random)(void *data), void *data);
