/*
 * offline/export: converts a backup into a snapshot that etcd 3.4 to 3.7 can restore, in bounded
 * memory. It never prints or prompts; what etcd cannot hold goes to the warnings of the backup's
 * context. May use base, proto, backup and kv.
 */
#pragma once

#include "backup/format/backup_keys.h"

struct etcd_export_options {
    int output; /* an empty regular file, which is not synced */
    /* Called once the backup is verified. Sets *ret to the bcrypt hash of a new password for the
     * user root, malloc'd. *ret may stay NULL unless `is_required`. */
    int (*get_root_hash)(const void *data, bool is_required, char **ret, struct failure *failure);
    const void *data;
};

struct etcd_exported {
    uint64_t revision, keys, leases, users, roles;
    bool auth_enabled;
};

/* `backup` is a file that has not been read yet. Needs room for its keys and values in the
 * temporary directory. Errors come with a message; ERROR_INVALID_ARGUMENT means that the backup is
 * damaged. */
int etcd_export(struct backup_keys *backup, const struct etcd_export_options *options,
                struct etcd_exported *ret, struct failure *failure);
