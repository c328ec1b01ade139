/*
 * Builds a backup from keys, leases, users and roles that do not come from a node, in
 * bounded memory. It derives the records that list, count and measure the keys of each lease.
 *
 * Errors come with a message in `failure`: ERROR_INVALID_ARGUMENT for records that a backup cannot
 * have, or the negative errno of a file. The builder can then only be freed.
 */
#pragma once

#include "backup/format/backup.h"
#include "backup/format/backup_context.h"
#include "backup/format/shared_name.h"
#include "base/sorter.h"
#include "proto/unpack.h"

/* Encodes `message`, and adds it to `sorter` under `name`. */
[[nodiscard]] int sorter_add_message(struct sorter *sorter, struct bytes name,
                                     const ProtobufCMessage *message, struct failure *failure);

struct backup_builder;

/* Creates a builder that writes to `fd`, from the current file position, or nowhere if that is -1.
 * Borrows the context. The header's index and term must be above 0 and below BACKUP_NUMBER_LIMIT.
 * Its version is kept, because the defaults in its settings are those of that release. An empty one
 * becomes this release. */
struct backup_builder *backup_builder_new(int fd, const struct backup_header *header,
                                          const struct backup_context *context);
struct backup_builder *backup_builder_free(struct backup_builder *builder);

static inline void backup_builder_freep(struct backup_builder **builder) {
    backup_builder_free(*builder);
}

/* Adds a key. Keys must come in ascending order. Those that are not wanted are skipped. */
[[nodiscard]] int backup_builder_add_key(struct backup_builder *builder,
                                         const struct snapshot_record *record,
                                         struct failure *failure);

/* Leases and shared records can be added in any order, also between keys, but each only once. */

/* The lease's `keys` and `bytes` are ignored. */
[[nodiscard]] int backup_builder_add_lease(struct backup_builder *builder, uint64_t id,
                                           const Raftkv__V1__StoredLease *lease,
                                           struct failure *failure);
/* Adds a lease of etcd, with its TTL in seconds. */
[[nodiscard]] int backup_builder_add_etcd_lease(struct backup_builder *builder, int64_t id,
                                                int64_t ttl, struct failure *failure);
/* Adds a shared record of any kind except SHARED_COUNT, SHARED_KEY and SHARED_LEASE. */
[[nodiscard]] int backup_builder_add_shared(struct backup_builder *builder, struct bytes name,
                                            struct bytes data, struct failure *failure);

struct backup_totals {
    uint64_t keys;
    uint64_t bytes; /* of keys and values */
    uint64_t size;  /* of the file */
    uint64_t leases;
    /* The number of leases that keys refer to, but that were never added. The builder creates them
     * with the shortest TTL. They are included in `leases`. */
    uint64_t ended_leases;
};

/* Ends the file, without syncing it. ERROR_TOO_LARGE: keys, values or leases exceed raftkv's
 * limits, and each was reported as a warning. */
[[nodiscard]] int backup_builder_finish(struct backup_builder *builder, struct backup_totals *ret,
                                        struct failure *failure);
