/*
 * offline/export: converts a backup into a snapshot that etcd 3.4 to 3.7 can restore, in bounded
 * memory. It never prints or prompts; data that etcd cannot store is reported as a warning through
 * the backup's context. May use base, proto, backup, kv and store.
 */
#pragma once

#include "backup/format/backup_keys.h"

#define EXPORT_HAS_ACCOUNTS \
    "The cluster has users or roles, which etcd's format cannot hold in full."

struct etcd_export_options {
    int output; /* an empty regular file; the export does not sync it */
    /* Called once the backup is verified. Sets *ret to the bcrypt hash of a new password for the
     * user root, malloc'd. *ret may stay NULL unless `is_required`. */
    int (*get_root_hash)(const void *data, bool is_required, char **ret, struct failure *failure);
    const void *data;
    /* For spool.c. The snapshot gets an appendix (backup/etcd/appendix.h), but no SHA-256 yet. A
     * backup with users or roles is refused with ERROR_UNSUPPORTED, so get_root_hash is not used.
     * The backup's file is emptied as soon as it has been read. */
    bool is_spool;
};

struct etcd_exported {
    uint64_t revision, keys, leases, users, roles;
    uint64_t size; /* without the SHA-256 */
    bool auth_enabled;
};

/* Converts `backup`, a file that has not been read yet, and writes the snapshot to options->output.
 * The temporary directory needs space for the backup's keys and values. Errors come with a message;
 * ERROR_INVALID_ARGUMENT means that the backup is damaged. */
int etcd_export(struct backup_keys *backup, const struct etcd_export_options *options,
                struct etcd_exported *ret, struct failure *failure);
