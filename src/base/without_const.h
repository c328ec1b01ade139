#pragma once

#include <stdint.h>

/* For free(), and for functions that take a mutable pointer but only read through it. */
static inline void *without_const(const void *pointer) {
    return (void *)(uintptr_t)pointer;
}
