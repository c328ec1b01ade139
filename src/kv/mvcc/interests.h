/* interests: an interest is a range of keys whose events are to be read from the history. It also
 * says which parts of those events to load. */
#pragma once

#include "kv/mvcc/changes.h"

/* Covers the keys with first <= key < end. An empty `end` means that there is no upper bound. */
struct kv_interest {
    struct bytes first, end;
    unsigned parts;         /* enum kv_event_part */
    uint64_t from_revision; /* earlier events are not wanted */
};

/* Interests that do not overlap, ordered by key. */
struct kv_interests {
    const struct kv_interest *items;
    size_t count;
};

/* Combines interests into a sorted list without overlaps. Where interests overlap, the result has
 * all their `parts`, and the earliest of their revisions. The result is allocated in `memory`, and
 * points to the keys of `interests`. */
struct kv_interests kv_interests_combine(const struct kv_interest *interests, size_t count,
                                         struct arena *memory);
/* Returns the index of the first interest that ends after `key`, or interests.count if none
 * does. */
size_t kv_interests_find(struct kv_interests interests, struct bytes key);
/* Whether the interests include all that `wanted` asks for. Each interest that is examined reduces
 * *budget by 1; the result is false once that is 0. */
bool kv_interests_include(struct kv_interests interests, const struct kv_interest *wanted,
                          size_t *budget);
