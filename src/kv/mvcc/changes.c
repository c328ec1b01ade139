/*
 * An encoded change consists of the following fields. Numbers are varints, and each key is preceded
 * by its size.
 * - one byte of flags
 * - the revision
 * - the number, the operation and the time, each omitted if it is 0
 * - the key
 * - if the key existed: revisions since its creation, its version, revisions since its last change
 * - the lease, if there is one
 * - for a range, its end key
 *
 * A change of a shared record has the flag RANGE without DELETED. The record's name takes the place
 * of the key, and its data takes the place of the end key. REPLACES then means that the record was
 * removed.
 */
#include "kv/mvcc/changes.h"

#include <string.h>

#include "base/varint.h"
#include "proto/wire.h"

enum {
    DELETED = 1,
    EXISTED = 2,
    NUMBERED = 4,
    OPERATION = 8,
    LEASE = 16,
    REPLACES = 32, /* kv_change.replaces_deleted or, for a shared record, removes_record */
    RANGE = 64,
    TIMED = 128,
};

static uint8_t *put_key(uint8_t *to, struct bytes key) {
    to = varint_put(to, key.size);
    if (key.size > 0)
        memcpy(to, key.data, key.size);
    return to + key.size;
}

static bool take_key(struct bytes *from, struct bytes *ret) {
    uint64_t size;

    return varint_take(from, &size) && wire_take_bytes(from, size, ret);
}

void changes_encode(const struct kv_change *change, struct buffer *ret) {
    uint8_t *start =
        buffer_reserve(ret, CHANGE_OVERHEAD + change->key.size + change->range_end.size);
    uint8_t *to = start;
    bool existed = change->previous_revision > 0;

    *to++ = (uint8_t)((change->deleted ? DELETED : 0) | (existed ? EXISTED : 0) |
                      (change->number ? NUMBERED : 0) | (change->is_range ? RANGE : 0) |
                      (change->lease ? LEASE : 0) | (change->replaces_deleted ? REPLACES : 0) |
                      (change->time ? TIMED : 0));
    to = varint_put(to, change->revision);
    if (change->number)
        to = varint_put(to, change->number);
    if (change->time)
        to = varint_put(to, change->time);
    to = put_key(to, change->key);
    if (existed) {
        to = varint_put(to, change->revision - change->create_revision);
        to = varint_put(to, change->version);
        to = varint_put(to, change->revision - change->previous_revision);
    }
    if (change->lease)
        to = varint_put(to, change->lease);
    if (change->is_range)
        to = put_key(to, change->range_end);
    ret->size += (size_t)(to - start);
}

void changes_encode_record(const struct kv_change *change, struct buffer *ret) {
    struct kv_change stored = *change;

    stored.is_range = true;
    stored.replaces_deleted = change->removes_record;
    changes_encode(&stored, ret);
}

bool kv_next_change(struct bytes *changes, struct kv_change *ret) {
    struct bytes rest = *changes;
    uint64_t number = 0, operation = 0, created, changed;
    struct kv_change change = {0};
    uint8_t flags;

    if (changes->size == 0)
        return false;
    flags = *rest.data++;
    rest.size--;
    change.deleted = flags & DELETED;
    change.is_range = (flags & RANGE) && change.deleted;
    change.is_record = (flags & RANGE) && !change.deleted;
    change.replaces_deleted = (flags & REPLACES) && !change.is_record;
    change.removes_record = (flags & REPLACES) && change.is_record;
    if (!varint_take(&rest, &change.revision) ||
        ((flags & NUMBERED) && !varint_take(&rest, &number)) ||
        ((flags & OPERATION) && !varint_take(&rest, &operation)) ||
        ((flags & TIMED) && !varint_take(&rest, &change.time)) || !take_key(&rest, &change.key))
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
    if ((flags & RANGE) && !take_key(&rest, &change.range_end))
        return false;
    *changes = rest;
    *ret = change;
    return true;
}

/* ---- lists of events ---- */

uint8_t *kv_changes_reserve(struct kv_changes *changes, size_t size) {
    changes->bytes += size;
    return arena_take(&changes->memory, size);
}

struct bytes kv_changes_copy(struct kv_changes *changes, struct bytes bytes) {
    if (bytes.size == 0)
        return (struct bytes){0};
    bytes.data = memcpy(kv_changes_reserve(changes, bytes.size), bytes.data, bytes.size);
    return bytes;
}

struct kv_event *kv_changes_add(struct kv_changes *changes, const struct kv_change *change) {
    struct kv_event *event;

    if (changes->count == changes->capacity) {
        changes->capacity = changes->capacity ? 2 * changes->capacity : 16;
        changes->events = xrealloc(changes->events, changes->capacity * sizeof *event);
    }
    changes->bytes += sizeof *event;
    event = &changes->events[changes->count++];
    *event = (struct kv_event){.change = *change};
    event->change.key = kv_changes_copy(changes, change->key);
    event->change.range_end = kv_changes_copy(changes, change->range_end);
    if (!change->deleted)
        event->missing |= KV_VALUE;
    if (change->previous_revision > 0)
        event->missing |= KV_PREVIOUS_LEASE | KV_PREVIOUS_VALUE;
    return event;
}

void kv_event_set_value(struct kv_changes *changes, struct kv_event *event, struct bytes value) {
    event->value = kv_changes_copy(changes, value);
    event->missing &= ~KV_VALUE;
}

void kv_event_set_previous(struct kv_changes *changes, struct kv_event *event,
                           const struct state_record *previous, bool with_value) {
    event->previous_lease = previous->lease;
    event->missing &= ~KV_PREVIOUS_LEASE;
    if (!with_value)
        return;
    event->previous =
        kv_changes_copy(changes, (struct bytes){previous->value, previous->value_size});
    event->missing &= ~KV_PREVIOUS_VALUE;
}

void kv_changes_deinit(struct kv_changes *changes) {
    free(changes->events);
    arena_deinit(&changes->memory);
    *changes = (struct kv_changes){0};
}
