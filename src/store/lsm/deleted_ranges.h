/*
 * deleted_ranges: ranges of keys in which scans have found only tombstones. Later scans seek past
 * them, so the cost of reading the head of a queue does not depend on how many items were deleted
 * before it.
 *
 * A range states that none of its keys exists, which flushes and merges do not change. The ranges
 * are a cache of bounded size. One lane changes them; others may call deleted_ranges_find().
 */
#pragma once

#include <pthread.h>

#include "store/lsm/file/row.h"

struct deleted_range {
    struct saved_key low, high; /* low <= key < high; both have the number 0 */
    uint64_t tombstones;        /* an estimate */
    uint64_t since; /* since when the range has been empty, in the owner's unit of time */
};

struct deleted_ranges {
    pthread_mutex_t lock;         /* held to change the ranges, and by other lanes to read them */
    uint64_t tombstones_min;      /* a range with fewer tombstones is not worth a seek */
    struct deleted_range **items; /* disjoint, in key order */
    size_t count, memory;
    uint32_t evictions;
    uint64_t generation; /* changes whenever a key may have come into existence */
};

void deleted_ranges_init(struct deleted_ranges *ranges, uint64_t tombstones_min);
void deleted_ranges_deinit(struct deleted_ranges *ranges);
void deleted_range_deinit(struct deleted_range *range);

/* Finds the range that contains `key`, which is the key of a current row. Copies its lower bound to
 * *ret_bound if `lower` is set, and otherwise its upper bound. Returns false if there is no such
 * range, or if it was not yet empty at `time`. */
bool deleted_ranges_find(struct deleted_ranges *ranges, const struct row_key *key, uint64_t time,
                         bool lower, struct saved_key *ret_bound);
/* Adds a copy of `range`, and joins it with the ranges that it overlaps or touches. */
void deleted_ranges_add(struct deleted_ranges *ranges, const struct deleted_range *range);
/* Removes a key from the ranges. Must be called for each key that is created. */
void deleted_ranges_exclude(struct deleted_ranges *ranges, const struct row_key *key);
/* Removes all ranges and frees their memory. Must be called when deletes are undone. */
void deleted_ranges_clear(struct deleted_ranges *ranges);
