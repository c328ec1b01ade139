/*
 * changes: what revisions did to keys, leases, users and roles. The history stores the changes of
 * keys without values; an event is such a change with the values that watches want.
 */
#pragma once

#include "backup/format/state_record.h"
#include "base/arena.h"
#include "base/memory.h"

/* One change of a key, a range or a shared record. No key is changed twice in one revision. */
struct kv_change {
    uint64_t revision;
    uint32_t number;    /* the number of earlier changes in the same revision */
    uint32_t operation; /* only from earlier releases: see src/offline/migrate */
    /* The time as recorded, or 0 if there is none. Read it with the functions of
     * kv/mvcc/times.h. */
    uint64_t time;
    bool deleted;
    /* Deletes all keys from `key` to `range_end` that existed at the previous revision. */
    bool is_range;
    /* The change puts a key that an unfinished range delete had already deleted, but had not yet
     * reported as deleted. This happens only without Command.whole_ranges. */
    bool replaces_deleted;
    /* Sets or removes the shared record named `key`. Only archives see it. */
    bool is_record, removes_record;
    struct bytes key;
    union {
        struct bytes range_end; /* exclusive; empty if the range has no end */
        struct bytes record;
    };
    uint64_t create_revision; /* for a delete, this and the version are those of the deleted key */
    uint64_t version;
    uint64_t previous_revision; /* 0: the key did not exist */
    /* For a put, the key's lease. For a delete, the lease whose end caused the delete. 0 if there
     * is no such lease. */
    uint64_t lease;
};

static inline struct kv_change kv_change_of_delete(uint64_t revision, struct bytes key,
                                                   const struct state_record *old) {
    return (struct kv_change){
        .revision = revision,
        .deleted = true,
        .key = key,
        .create_revision = old->create_revision,
        .version = old->version,
        .previous_revision = old->modify_revision,
    };
}

enum { CHANGE_OVERHEAD = 91 }; /* the maximum encoded size of a change without its keys */

void changes_encode(const struct kv_change *change, struct buffer *ret);
/* Like changes_encode(), for a change with is_record. */
void changes_encode_record(const struct kv_change *change, struct buffer *ret);
/* Decodes the first change in *changes, and advances past it. The keys in *ret point into the
 * encoded bytes. Returns false if there is no change, or if it is invalid. */
bool kv_next_change(struct bytes *changes, struct kv_change *ret);

/* The parts of an event that are not in its change. */
enum kv_event_part {
    KV_VALUE = 1 << 0,
    KV_PREVIOUS_LEASE = 1 << 1,
    KV_PREVIOUS_VALUE = 1 << 2,
};

struct kv_event {
    struct kv_change change;
    unsigned missing;   /* the parts that exist, but were not loaded */
    bool in_range;      /* the event is one key of a range change, and has that change's number */
    bool previous_lost; /* an earlier release did not retain the previous version */
    struct bytes value, previous;
    uint64_t previous_lease;
};

/* A position in the order of events. `key` is set only among the events of one range change. */
struct kv_position {
    uint64_t revision;
    uint32_t number;
    struct bytes key;
};

static inline struct kv_position kv_position_of(const struct kv_event *event) {
    return (struct kv_position){event->change.revision, event->change.number,
                                event->in_range ? event->change.key : (struct bytes){0}};
}

static inline bool kv_is_before(struct kv_position a, struct kv_position b) {
    if (a.revision != b.revision)
        return a.revision < b.revision;
    return a.number != b.number ? a.number < b.number : bytes_compare(a.key, b.key) < 0;
}

/* A list of events that owns their keys and values. A zeroed list is empty. */
struct kv_changes {
    struct kv_event *events;
    size_t count, capacity;
    struct arena memory;
    size_t bytes; /* the total size of the events and of `memory` */

    /* For kv_apply_some(): */
    unsigned wanted; /* in: the parts to load, as far as memory allows */
    bool too_many;   /* out: the list is incomplete; use kv_read_events() */
};

/* Appends an event with a copy of the change. All parts of the event start as `missing`. The
 * returned pointer is valid until the next event is added. */
struct kv_event *kv_changes_add(struct kv_changes *changes, const struct kv_change *change);
/* Allocates memory that the list owns. */
uint8_t *kv_changes_reserve(struct kv_changes *changes, size_t size);
struct bytes kv_changes_copy(struct kv_changes *changes, struct bytes bytes);
void kv_event_set_value(struct kv_changes *changes, struct kv_event *event, struct bytes value);
void kv_event_set_previous(struct kv_changes *changes, struct kv_event *event,
                           const struct state_record *previous, bool with_value);
void kv_changes_deinit(struct kv_changes *changes);
