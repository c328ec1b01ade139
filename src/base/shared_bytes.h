/* shared_bytes: bytes that several owners on one thread keep without copying them. */
#pragma once

#include "base/memory.h"

struct shared_bytes {
    size_t references, size;
    uint8_t data[];
};

/* The caller fills it before it shares it. */
static inline struct shared_bytes *shared_bytes_new(size_t size) {
    struct shared_bytes *shared = xmalloc(sizeof *shared + size);

    *shared = (struct shared_bytes){.references = 1, .size = size};
    return shared;
}

static inline struct shared_bytes *shared_bytes_ref(struct shared_bytes *shared) {
    shared->references++;
    return shared;
}

/* Accepts NULL, and returns NULL. */
static inline struct shared_bytes *shared_bytes_unref(struct shared_bytes *shared) {
    if (shared && --shared->references == 0)
        free(shared);
    return NULL;
}
