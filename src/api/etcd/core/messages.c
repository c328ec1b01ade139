#include "api/etcd/core/messages.h"

#include "base/limits.h"
#include "proto/encode.h"

void *etcd_message_new(struct arena *arena, const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = arena_take(arena, type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

void *etcd_pointers(struct arena *arena, size_t count) {
    return count > 0 ? arena_take(arena, count * sizeof(void *)) : NULL;
}

/* ---- copies ---- */

size_t etcd_copy_size(const ProtobufCMessage *message, size_t items) {
    enum { ITEM_OVERHEAD = 160 };

    return encoded_size(message) + items * ITEM_OVERHEAD;
}

/* ---- items ---- */

Etcd__KeyValue *etcd_item(struct arena *arena, const Raftkv__V1__KeyValue *item) {
    Etcd__KeyValue *kv;

    if (!item)
        return NULL;
    kv = ETCD_NEW(arena, key_value);
    kv->key = item->key;
    kv->create_revision = (int64_t)item->create_revision;
    kv->mod_revision = (int64_t)item->modify_revision;
    kv->version = (int64_t)item->version;
    kv->value = item->value;
    kv->lease = (int64_t)item->lease;
    return kv;
}

Etcd__KeyValue **etcd_items(struct arena *arena, Raftkv__V1__KeyValue *const *items, size_t count) {
    Etcd__KeyValue **kvs = etcd_pointers(arena, count);

    for (size_t i = 0; i < count; i++)
        kvs[i] = etcd_item(arena, items[i]);
    return kvs;
}

/* ---- ranges ---- */

int etcd_compare_keys(ProtobufCBinaryData a, ProtobufCBinaryData b) {
    return bytes_compare((struct bytes){a.data, a.len}, (struct bytes){b.data, b.len});
}

bool etcd_is_single_key(ProtobufCBinaryData key, ProtobufCBinaryData end) {
    return end.len == 0 && key.len <= KEY_SIZE_MAX;
}

bool etcd_ends_before(ProtobufCBinaryData key, ProtobufCBinaryData end, ProtobufCBinaryData other) {
    if (end.len == 0)
        return etcd_compare_keys(key, other) < 0;
    return !is_unbounded(end) && etcd_compare_keys(end, other) <= 0;
}

/* Returns the first valid key at or after `bound`, or an empty key if there is none. A bound can be
 * longer than KEY_SIZE_MAX, because clients continue a list at the last key plus a zero byte. */
static ProtobufCBinaryData round_up(struct arena *arena, ProtobufCBinaryData bound) {
    if (bound.len <= KEY_SIZE_MAX)
        return bound;
    bound.len = KEY_SIZE_MAX;
    while (bound.len > 0 && bound.data[bound.len - 1] == UINT8_MAX)
        bound.len--;
    bound = bytes_copy_into(arena, bound);
    if (bound.len > 0)
        bound.data[bound.len - 1]++;
    return bound;
}

static ProtobufCBinaryData successor(struct arena *arena, ProtobufCBinaryData key) {
    uint8_t *next = memcpy(arena_take(arena, key.len + 1), key.data, key.len);

    next[key.len] = 0;
    return bytes_field(next, key.len + 1);
}

/* A prefix whose keys all come before `key`; empty if `key` has only zero bytes. */
static ProtobufCBinaryData prefix_before(struct arena *arena, ProtobufCBinaryData key) {
    while (key.len > 0 && key.data[key.len - 1] == 0)
        key.len--;
    key = bytes_copy_into(arena, key);
    if (key.len > 0)
        key.data[key.len - 1]--;
    return key;
}

Raftkv__V1__KeyRange *etcd_range(struct arena *arena, ProtobufCBinaryData key,
                                 ProtobufCBinaryData end) {
    Raftkv__V1__KeyRange *range = NATIVE_NEW(arena, key_range);

    range->from = round_up(arena, key);
    if (!is_unbounded(end))
        range->to = round_up(arena, end.len > 0 ? end : successor(arena, key));
    if (range->from.len > 0 &&
        (range->to.len == 0 || etcd_compare_keys(range->from, range->to) < 0))
        return range;
    /* The range is empty. A native range cannot have reversed bounds, so give it a prefix whose
     * keys all come before `from`. `from` is kept, because the user needs the permission for it. */
    range->to = bytes_field(NULL, 0);
    range->prefix = prefix_before(arena, range->from);
    if (range->prefix.len == 0) {
        range->prefix = bytes_field_of("a");
        range->from = bytes_field_of("b");
    }
    return range;
}
