/* prefetch: starts loading memory into the CPU's cache. The address need not be valid. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* A lookup follows pointers. Each pass over a batch of lookups prefetches one step further. */
enum { PREFETCH_DEPTHS = 3 };

/* Without inlining, gcc takes the function for one without effect and drops the call. */
__attribute__((always_inline)) static inline void prefetch_bytes(const void *data, size_t size) {
    enum { LINE = 64 };

    for (uintptr_t at = (uintptr_t)data / LINE * LINE; at < (uintptr_t)data + size; at += LINE)
        __builtin_prefetch((const void *)at);
}
