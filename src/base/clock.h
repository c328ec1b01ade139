/* Reads a clock with clock_gettime(2). Code in src/raft, src/service and src/node gets the time
 * from cluster/host.h instead. */
#pragma once

#include <stdint.h>
#include <time.h>

#include "base/check.h"

static inline uint64_t clock_ns(clockid_t clock) {
    struct timespec now;

    check(clock_gettime(clock, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static inline uint64_t clock_us(clockid_t clock) {
    return clock_ns(clock) / 1000;
}

static inline uint64_t clock_ms(clockid_t clock) {
    return clock_ns(clock) / 1000000;
}
