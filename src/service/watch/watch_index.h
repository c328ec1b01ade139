/* Finds the watched ranges that contain a key, without visiting the others. It is a treap (Seidel
 * and Aragon, Randomized Search Trees, 1996) ordered by first key. As in an interval tree (Cormen
 * et al., section 14.3), each node records the highest end in its subtree. */
#pragma once

#include <stdint.h>

#include "kv/core/range.h"

/* The keys from `first` up to but excluding `end`; an empty `end` means no bound. The caller owns
 * the memory, which must not change while it is in an index. */
struct watched_range {
    struct bytes first, end;

    /* Private to the index: */
    struct watched_range *left, *right;
    /* Among the visible ranges of this subtree, the one with the highest end; NULL: all are
     * hidden. */
    const struct watched_range *highest;
    uint64_t number; /* orders ranges with the same first key */
    uint32_t priority;
    bool hidden;     /* searches skip this range */
    bool has_hidden; /* a range in this subtree is hidden */
};

/* A zeroed index is valid and empty. */
struct watch_index {
    struct watched_range *root;
    uint64_t added;
    uint64_t seed; /* seeds the priorities, so that a client cannot unbalance the tree */
};

void watch_index_add(struct watch_index *index, struct watched_range *range);
void watch_index_remove(struct watch_index *index, struct watched_range *range);

/*
 * Visits all visible ranges that contain the key. If the callback returns false, the range is
 * hidden, and later searches skip it at no cost. Call watch_index_reveal() before adding or
 * removing a range.
 */
typedef bool (*watch_index_visit)(void *data, struct watched_range *range);
void watch_index_find(struct watch_index *index, struct bytes key, watch_index_visit visit,
                      void *data);
/* Visits the ranges that overlap first <= key < end. An empty `end` means no upper bound. */
void watch_index_find_range(struct watch_index *index, struct bytes first, struct bytes end,
                            watch_index_visit visit, void *data);
/* Makes all ranges visible again, in time proportional to the number of hidden ones. */
void watch_index_reveal(struct watch_index *index);
