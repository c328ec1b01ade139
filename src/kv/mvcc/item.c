#include "kv/mvcc/item.h"

struct kv_item item_copy_to(const struct kv_item *item, uint8_t *memory) {
    struct kv_item copy = *item;

    copy.key = memory;
    copy.value = copy.key + item->key_size;
    if (item->key_size > 0)
        memcpy(copy.key, item->key, item->key_size);
    if (item->value && item->value_size > 0)
        memcpy(copy.value, item->value, item->value_size);
    return copy;
}

void kv_item_deinit(struct kv_item *item) {
    free(item->key);
    *item = (struct kv_item){0};
}

int kv_get(struct kv_slice *slice, struct bytes key, struct kv_item *ret) {
    struct state_record record;
    struct kv_item item;
    int r = kv_lookup(slice, key, false, &record);

    if (r != 0)
        return r;
    item = item_borrow(key, &record, true);
    *ret = item_copy(&item);
    return 0;
}
