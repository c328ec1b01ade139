/*
 * salvage: builds shared records that are consistent with the keys rescued from a damaged state.
 * Otherwise a lease with a lost key could never end, and lost roles would turn access control off.
 */
#pragma once

#include "backup/format/snapshot.h"
#include "cluster/entry.h"

enum { SALVAGED_LEASE_TTL_MS = 60 * 1000 }; /* the TTL for a lease whose record is lost */

struct salvaged_records {
    struct snapshot_shared *items; /* name and data are one allocation, at the name */
    size_t count;
};

/* Start with a zeroed struct. Add all shared records, then all keys, and then call
 * kv_salvage_finish(). */
struct kv_salvage {
    /* After kv_salvage_finish(), these are the shared records for the backup, in order. */
    struct salvaged_records records;
    uint64_t recreated_leases;

    struct salvaged_records leases, lease_keys;
    struct buffer deletes; /* pointers to the unfinished range deletes */
};

/* Whether an entry may change users or roles. */
bool kv_salvage_changes_access(const struct log_entry *entry);

/* Adds a shared record. Pass false for `current` if the record may be outdated, because a later
 * version or its deletion may be lost. Returns false if the record is a user or role that is left
 * out for that reason. */
bool kv_salvage_add_shared(struct kv_salvage *salvage, struct bytes name, struct bytes data,
                           bool current);
/* Whether a range delete had deleted this version, but not yet removed it. */
bool kv_salvage_is_deleted(const struct kv_salvage *salvage, struct bytes key,
                           const struct state_record *record);
/* Adds a key to its lease's list. Call it for each key that goes into the backup. */
void kv_salvage_add_key(struct kv_salvage *salvage, struct bytes key,
                        const struct state_record *record);

/* Adds an administrator role that no user has. Its existence keeps access control on. */
void kv_salvage_add_role(struct kv_salvage *salvage, const char *name, uint64_t revision);
/* Completes the records. Set `ends_sessions` if stored answers may be lost, because a repeated
 * write could then take effect twice. */
void kv_salvage_finish(struct kv_salvage *salvage, bool ends_sessions);
void kv_salvage_deinit(struct kv_salvage *salvage);
