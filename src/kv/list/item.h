/* Copies of stored keys. Private to src/kv. */
#pragma once

#include "kv/kv.h"

/* An item that points to the key and the record's value. Do not deinitialize it. */
struct kv_item item_borrow(struct bytes key, const struct state_record *record, bool with_value);
struct kv_item item_copy(const struct kv_item *item);

static inline struct bytes item_key(const struct kv_item *item) {
    return (struct bytes){item->key, item->key_size};
}

static inline int order_of(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}
