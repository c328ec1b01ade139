#include "kv/list/item.h"

#include "base/without_const.h"

struct kv_item item_borrow(struct bytes key, const struct state_record *record, bool with_value) {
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

struct kv_item item_copy(const struct kv_item *item) {
    struct kv_item copy = *item;

    copy.key = xmalloc(item->key_size + item->value_size);
    copy.value = copy.key + item->key_size;
    if (item->key_size > 0)
        memcpy(copy.key, item->key, item->key_size);
    if (item->value_size > 0)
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
