/* Copies of stored keys. Private to src/kv. */
#pragma once

#include "base/without_const.h"
#include "kv/core/order.h"
#include "kv/mvcc/list.h"

/* An item that points to the key and the record's value. Do not deinitialize it. */
static inline struct kv_item item_borrow(struct bytes key, const struct state_record *record,
                                         bool with_value) {
    return (struct kv_item){
        .key = without_const(key.data),
        .key_size = key.size,
        .value = with_value ? without_const(record->value) : NULL,
        .value_size = with_value ? record->value_size : 0,
        .omitted_size = with_value ? 0 : record->value_size,
        .create_revision = record->create_revision,
        .modify_revision = record->modify_revision,
        .version = record->version,
        .lease = record->lease,
    };
}

/* Returns a copy of the item whose key and value are stored in `memory`, which must have space for
 * both. A NULL value is not copied. */
struct kv_item item_copy_to(const struct kv_item *item, uint8_t *memory);

static inline struct kv_item item_copy(const struct kv_item *item) {
    return item_copy_to(item, xmalloc(item->key_size + item->value_size));
}

static inline struct bytes item_key(const struct kv_item *item) {
    return (struct bytes){item->key, item->key_size};
}
