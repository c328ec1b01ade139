#include "kv/mvcc/heap.h"

#include "kv/mvcc/item.h"

static int order_by(Raftkv__V1__SortTarget target, const struct kv_item *a,
                    const struct kv_item *b) {
    switch (target) {
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_VERSION:
        return order_of(a->version, b->version);
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_CREATE_REVISION:
        return order_of(a->create_revision, b->create_revision);
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_MODIFY_REVISION:
        return order_of(a->modify_revision, b->modify_revision);
    default:
        return bytes_compare((struct bytes){a->value, a->value_size},
                             (struct bytes){b->value, b->value_size});
    }
}

bool sorts_before(const struct kv_list_options *options, const struct kv_item *a,
                  const struct kv_item *b) {
    int order = order_by(options->sort, a, b);

    if (order == 0)
        return bytes_compare(item_key(a), item_key(b)) < 0;
    return options->reverse ? order > 0 : order < 0;
}

void heap_push(const struct kv_list_options *options, struct kv_item *items, size_t count) {
    size_t hole = count - 1;
    struct kv_item item = items[hole];

    for (; hole > 0 && sorts_before(options, &items[(hole - 1) / 2], &item); hole = (hole - 1) / 2)
        items[hole] = items[(hole - 1) / 2];
    items[hole] = item;
}

void heap_pop(const struct kv_list_options *options, struct kv_item *items, size_t count) {
    struct kv_item item = items[--count];
    size_t hole = 0;

    items[count] = items[0];
    for (size_t child = 1; child < count; child = 2 * hole + 1) {
        if (child + 1 < count && sorts_before(options, &items[child], &items[child + 1]))
            child++;
        if (!sorts_before(options, &item, &items[child]))
            break;
        items[hole] = items[child];
        hole = child;
    }
    items[hole] = item;
}
