/* prefetch: starts loading memory into the CPU's cache. */
#pragma once

#include <stddef.h>

/* Must be inlined, or gcc decides that the function has no effect, and drops the call. */
__attribute__((always_inline)) static inline void prefetch_bytes(const void *data, size_t size) {
    enum { LINE = 64 };

#pragma GCC unroll 8
    for (size_t at = 0; at < size; at += LINE)
        __builtin_prefetch((const char *)data + at);
}
