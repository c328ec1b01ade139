/*
 * watch_index: which ranges of keys hold a key, without looking at the others. A treap (Seidel and
 * Aragon, Randomized Search Trees, 1996) of ranges by their first key, each with the highest end
 * below it, as the interval trees of Cormen et al. (section 14.3) have it.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "kv/range.h"

/* The keys from the first one on and before the end; size 0: to the last key. Its memory is the
 * caller's, and must not change while it is in an index. */
struct watched_range {
    struct bytes first, end;

    /* The index's: */
    struct watched_range *left, *right;
    const struct watched_range *highest; /* of those here and below, the one that ends last */
    uint64_t priority;
};

/* Zero-initialised is empty. */
struct watch_index {
    struct watched_range *root;
    uint64_t added;
};

void watch_index_add(struct watch_index *index, struct watched_range *range);
void watch_index_remove(struct watch_index *index, struct watched_range *range);

/* Visits all ranges that hold the key. The callback must not change the index. */
typedef void (*watch_index_visit)(void *data, struct watched_range *range);
void watch_index_find(const struct watch_index *index, struct bytes key, watch_index_visit visit,
                      void *data);
