/* The users and roles of an export. */
#pragma once

#include "kv/access/access.h"
#include "offline/export/buckets.h"

/* To initialize it, set `context` and zero the other fields. */
struct exported_accounts {
    const struct backup_context *context;
    struct kv_access *access;
    size_t bytes; /* the total size of the records that were read */
    /* The hash of a new password for the user root; if NULL, root is exported like any other
     * user. */
    char *root_hash;
};

/* Reads one shared record of a backup. Call it for each record, in the backup's order. Records that
 * are not about access control are skipped. */
[[nodiscard]] int exported_accounts_read(struct exported_accounts *accounts,
                                         const struct snapshot_shared *record,
                                         struct failure *failure);
/* Writes the three buckets of authentication, and counts the users and roles in `totals`. */
[[nodiscard]] int exported_accounts_write(const struct exported_accounts *accounts,
                                          struct bolt_writer *writer, struct etcd_exported *totals,
                                          struct failure *failure);
void exported_accounts_deinit(struct exported_accounts *accounts);
