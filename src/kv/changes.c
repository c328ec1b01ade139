/*
 * The encoding of changes. One has, as variable-length numbers where nothing else is said: flags (1
 * byte); revision; number and operation where they are not 0; the size of the key; the key; and
 * where the key was there before: how far back it was created, its version, and how far back it was
 * changed last; and the lease, if there is one. Values are in the entries of the log only.
 */
#include "kv/changes.h"

#include <string.h>

#include "base/limits.h"
#include "base/varint.h"
#include "proto/wire.h"

enum {
    DELETED = 1,
    EXISTED = 2,
    NUMBERED = 4, /* it has a number */
    OPERATION = 8,
    LEASE = 16,                           /* it has one */
    REPLACES = 32,                        /* a deleted key, see struct kv_change */
    PREVIOUS_BYTES_MAX = 8 * 1024 * 1024, /* of values kept with a batch, but for the last one */
};

/* Where the previous value of a change is. */
struct previous_place {
    size_t at, from, size;
};

void changes_encode(const struct kv_change *change, struct buffer *ret) {
    uint8_t *start = buffer_reserve(ret, CHANGE_OVERHEAD + change->key.size), *to = start;
    bool existed = change->previous_revision > 0;

    *to++ = (uint8_t)((change->deleted ? DELETED : 0) | (existed ? EXISTED : 0) |
                      (change->number ? NUMBERED : 0) | (change->operation ? OPERATION : 0) |
                      (change->lease ? LEASE : 0) | (change->replaces_deleted ? REPLACES : 0));
    to = varint_put(to, change->revision);
    if (change->number)
        to = varint_put(to, change->number);
    if (change->operation)
        to = varint_put(to, change->operation);
    to = varint_put(to, change->key.size);
    if (change->key.size > 0)
        memcpy(to, change->key.data, change->key.size);
    to += change->key.size;
    if (existed) {
        to = varint_put(to, change->revision - change->create_revision);
        to = varint_put(to, change->version);
        to = varint_put(to, change->revision - change->previous_revision);
    }
    if (change->lease)
        to = varint_put(to, change->lease);
    ret->size += (size_t)(to - start);
}

bool kv_next_change(struct bytes *changes, struct kv_change *ret) {
    struct bytes rest = *changes;
    uint64_t number = 0, operation = 0, key_size, created, changed;
    struct kv_change change = {0};
    uint8_t flags;

    if (changes->size == 0)
        return false;
    flags = *rest.data++;
    rest.size--;
    change.deleted = flags & DELETED;
    change.replaces_deleted = flags & REPLACES;
    if (!varint_take(&rest, &change.revision) ||
        ((flags & NUMBERED) && !varint_take(&rest, &number)) ||
        ((flags & OPERATION) && !varint_take(&rest, &operation)) ||
        !varint_take(&rest, &key_size) || !wire_take_bytes(&rest, key_size, &change.key))
        return false;
    change.number = (uint32_t)number;
    change.operation = (uint32_t)operation;
    change.create_revision = change.revision;
    change.version = 1;
    if (flags & EXISTED) {
        if (!varint_take(&rest, &created) || !varint_take(&rest, &change.version) ||
            !varint_take(&rest, &changed))
            return false;
        change.create_revision = change.revision - created;
        change.previous_revision = change.revision - changed;
    }
    if ((flags & LEASE) && !varint_take(&rest, &change.lease))
        return false;
    *changes = rest;
    *ret = change;
    return true;
}

/* ---- previous values ---- */

void changes_keep_previous(struct kv_changes *changes, size_t at, struct bytes value) {
    struct previous_place place = {at, changes->previous.size, value.size};

    if (changes->previous.size > PREVIOUS_BYTES_MAX)
        return;
    buffer_append(&changes->previous, value.data, value.size);
    buffer_append(&changes->previous_places, &place, sizeof place);
}

static const struct previous_place *places_of(const struct kv_changes *changes, size_t *ret_count) {
    *ret_count = changes->previous_places.size / sizeof(struct previous_place);
    return (const void *)changes->previous_places.data;
}

void changes_forget_previous(struct kv_changes *changes, size_t at) {
    size_t count;
    const struct previous_place *places = places_of(changes, &count);

    for (; count > 0 && places[count - 1].at >= at; count--) {
        changes->previous.size = places[count - 1].from;
        changes->previous_places.size -= sizeof *places;
    }
}

bool kv_previous_value(const struct kv_changes *changes, size_t at, struct bytes *ret) {
    size_t low = 0, high;
    const struct previous_place *places = places_of(changes, &high);

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (places[middle].at == at) {
            *ret =
                (struct bytes){changes->previous.data + places[middle].from, places[middle].size};
            return true;
        }
        if (places[middle].at < at)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

void kv_changes_deinit(struct kv_changes *changes) {
    buffer_deinit(&changes->data);
    buffer_deinit(&changes->previous);
    buffer_deinit(&changes->previous_places);
    *changes = (struct kv_changes){0};
}
