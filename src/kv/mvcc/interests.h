/* interests: the keys whose events are read from the history, and what is loaded for them. */
#pragma once

#include "kv/mvcc/changes.h"

/* The keys from `first` on and before `end` (empty: no end). */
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

/* Where interests overlap, the result has all their parts, from the earliest of their revisions. It
 * is allocated in `memory`, and points to the keys of `interests`. */
struct kv_interests kv_interests_combine(const struct kv_interest *interests, size_t count,
                                         struct arena *memory);
/* The index of the first interest that ends after the key, or their count. */
size_t kv_interests_find(struct kv_interests interests, struct bytes key);
/* Whether the interests include all that `wanted` asks for. Each interest that is examined reduces
 * *budget by 1; the result is false once that is 0. */
bool kv_interests_include(struct kv_interests interests, const struct kv_interest *wanted,
                          size_t *budget);
