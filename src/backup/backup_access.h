/* backup_access: reads the users, roles and revocations in a backup, and those that an archive has
 * after the restored point. */
#pragma once

#include "backup/backup_source.h"
#include "cluster/revoked_set.h"

/* Set by "raftkvctl init" for raftkvd --restore, because init keeps later revocations itself. */
#define REVOCATIONS_KEPT_VARIABLE "_RAFTKV_REVOCATIONS_KEPT"

/* Users or roles, in the order of their names. */
struct access_records {
    ProtobufCMessage **items;
    size_t count;
};

const char *access_record_name(const ProtobufCMessage *record);

struct backup_access {
    user_serial_function *serial_of_user; /* the caller sets it, and zeroes the rest */
    struct access_records users, roles;
    struct buffer revoked; /* all revocations, as a sorted set of cluster/revoked_set.h */
    bool is_disabled;
    struct archive_point point; /* zero unless the source is an archive */
    struct cluster_ids lineage; /* the source's cluster, and those that it replaces */
    struct backup_access *end;  /* that of the archive; NULL if it is not read */
};

/* Runs backup_keys_verify() on the source, and keeps its users and roles. */
[[nodiscard]] int backup_access_read(struct backup_access *access, struct backup_source *source,
                                     struct failure *failure);
void backup_access_deinit(struct backup_access *access);

bool backup_access_is_enforced(const struct backup_access *access);
/* If `path` is an archive, reads the end of the restored cluster, and of each that a restore or a
 * recovery relates to it. Adds the revocations from there to `revoked`. */
void backup_access_add_later(struct backup_access *access, const char *path);
