/* Ranges of keys in byte order, in which a key sorts before all keys that it is a prefix of. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/memory.h"
#include "proto/bytes.h"
#include "proto/unpack.h"

/* The keys that start with `prefix` and satisfy from <= key < to. An empty field does not restrict
 * the keys. */
struct kv_range {
    struct bytes prefix, from, to;
};

/* Converts a KeyRange message. The result points into the message. */
struct kv_range kv_range_of(const Raftkv__V1__KeyRange *range);

bool bytes_begin_with(struct bytes whole, struct bytes beginning);

/* Whether a key is before the exclusive end of a range; an empty end is after all keys. */
static inline bool key_is_below(struct bytes key, struct bytes end) {
    return end.size == 0 || bytes_compare(key, end) < 0;
}

static inline bool is_one_key(struct bytes first, struct bytes end) {
    return end.size == first.size + 1 && end.data[first.size] == 0 && bytes_begin_with(end, first);
}

/* Whether the key is within the range or above it. */
bool range_has_begun(const struct kv_range *range, struct bytes key);
/* Whether the key is above the range. */
bool range_has_ended(const struct kv_range *range, struct bytes key);
static inline bool range_holds(const struct kv_range *range, struct bytes key) {
    return range_has_begun(range, key) && !range_has_ended(range, key);
}
/* The smallest key that the range may hold. */
struct bytes range_first(const struct kv_range *range);
/* The smallest key above the range; empty if there is none. It may point into *ret_memory, which
 * the caller initializes to NULL and frees. */
struct bytes range_end(const struct kv_range *range, uint8_t **ret_memory);
/* Whether no key can be in both ranges. */
bool ranges_are_apart(const struct kv_range *a, const struct kv_range *b);
