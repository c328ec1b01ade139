#include "kv/access/etcd_role.h"

#include "kv/core/range.h"

#define TYPE(name) ETCD__PERMISSION__TYPE__##name

/* In etcd's ranges, a single zero byte is the smallest key, and as the end of a range it means no
 * end. */
static const struct bytes zero_byte = {(const uint8_t *)"", 1};

/* Copies the bytes into the arena, and adds a zero byte after them. */
static ProtobufCBinaryData copy_bytes(struct arena *arena, struct bytes bytes) {
    uint8_t *copy = memcpy(arena_take(arena, bytes.size + 1), bytes.data, bytes.size);

    copy[bytes.size] = 0;
    return bytes_field(copy, bytes.size);
}

/* Converts a permission to etcd's form. Returns NULL if it allows nothing, which etcd cannot
 * express. */
static Etcd__Permission *to_etcd(struct arena *arena, const Raftkv__V1__Permission *native) {
    const struct kv_range range = native->range ? kv_range_of(native->range) : (struct kv_range){0};
    _cleanup_free_ uint8_t *memory = NULL;
    const struct bytes first = range_first(&range), end = range_end(&range, &memory);
    const struct bytes key = first.size > 0 ? first : zero_byte;
    Etcd__Permission *permission;

    if ((!native->read && !native->write) || !key_is_below(key, end))
        return NULL;
    permission = arena_take(arena, sizeof *permission);
    etcd__permission__init(permission);
    permission->permtype = !native->write  ? TYPE(READ)
                           : !native->read ? TYPE(WRITE)
                                           : TYPE(READWRITE);
    permission->key = copy_bytes(arena, key);
    /* A permission for a single key has no range_end. */
    if (bytes_compare(end, (struct bytes){permission->key.data, permission->key.len + 1}) != 0)
        permission->range_end = copy_bytes(arena, end.size > 0 ? end : zero_byte);
    return permission;
}

static int order_by_key(const void *a, const void *b) {
    return bytes_compare(bytes_in((*(Etcd__Permission *const *)a)->key),
                         bytes_in((*(Etcd__Permission *const *)b)->key));
}

Etcd__Permission **kv_role_to_etcd(const Raftkv__V1__AccessRole *role, struct arena *arena,
                                   size_t *ret_count) {
    const Raftkv__V1__Permission everything = {.read = true, .write = role->administer};
    Etcd__Permission **list = arena_take(arena, (role->n_permissions + 1) * sizeof *list);
    size_t count = 0;

    if (role->administer || role->inspect)
        list[count++] = to_etcd(arena, &everything);
    for (size_t i = 0; i < role->n_permissions; i++) {
        list[count] = to_etcd(arena, role->permissions[i]);
        count += list[count] != NULL;
    }
    qsort(list, count, sizeof *list, order_by_key);
    *ret_count = count;
    return list;
}
