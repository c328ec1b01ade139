/* The users and roles of an export. */
#pragma once

#include "kv/access/access.h"
#include "offline/export/buckets.h"

/* Valid when zeroed, except for the context. */
struct exported_accounts {
    const struct backup_context *context;
    struct kv_access *access;
    size_t bytes;    /* of the records that were read */
    char *root_hash; /* NULL: the user root is treated like any other */
};

/* Takes the shared records of a backup in their order, and skips those of other kinds. */
int exported_accounts_read(struct exported_accounts *accounts, const struct snapshot_shared *record,
                           struct failure *failure);
/* Writes the three buckets of authentication, and counts the users and roles in `totals`. */
int exported_accounts_write(const struct exported_accounts *accounts, struct bolt_writer *writer,
                            struct etcd_exported *totals, struct failure *failure);
void exported_accounts_deinit(struct exported_accounts *accounts);
