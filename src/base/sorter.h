/*
 * sorter: an external merge sort of keys with values, in bounded memory. What does not fit goes to
 * unnamed temporary files. Keys are ordered by bytes_compare(), and equal keys stay in the order in
 * which they were added.
 *
 * Errors are a negative errno with a message in `failure`. The sorter can then only be freed.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

enum {
    SORTER_KEY_MAX = 8192,
    SORTER_MEMORY_DEFAULT = 32 * 1024 * 1024,
};

struct sorter;

/* Creates a sorter that uses about `memory` bytes, plus the largest item. It creates temporary
 * files in `directory` only if the items do not fit in memory. `directory` is borrowed. */
struct sorter *sorter_new(const char *directory, size_t memory);
/* The same, but writes each item at most once, to the empty file `fd`, which is borrowed. For more
 * than memory / 4096 times `memory` bytes of items, the sorter needs proportionally more memory. */
struct sorter *sorter_new_with_file(int fd, const char *directory, size_t memory);
struct sorter *sorter_free(struct sorter *sorter);

static inline void sorter_freep(struct sorter **sorter) {
    sorter_free(*sorter);
}

/* Adds a copy of an item. `value` must be smaller than 4 GiB. Not allowed after sorter_next(). */
[[nodiscard]] int sorter_add(struct sorter *sorter, struct bytes key, struct bytes value,
                             struct failure *failure);
/* Returns the next item, which is valid until the next call, or ERROR_NOT_FOUND after the last. */
[[nodiscard]] int sorter_next(struct sorter *sorter, struct bytes *ret_key, struct bytes *ret_value,
                              struct failure *failure);
/* Makes sorter_next() start at the first item again. Allowed once, after it has returned the last.
 * This second reading frees the file's space as it goes. */
[[nodiscard]] int sorter_rewind(struct sorter *sorter, struct failure *failure);
