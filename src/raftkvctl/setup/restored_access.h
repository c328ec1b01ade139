/* restored_access: reads the users and roles in a backup, to keep the revocations that are later
 * than the restored point, and to warn of other access that a restore brings back. */
#pragma once

#include "backup/backup_source.h"
#include "tls/certificates/certificates.h"

/* Users or roles, in the order of their names. */
struct access_records {
    ProtobufCMessage **items;
    size_t count;
};

struct restored_access {
    struct access_records users, roles;
    struct buffer revoked; /* all revocations, as a sorted set of cluster/revoked_set.h */
    bool is_disabled;
    struct archive_point point;  /* zero unless the source is an archive */
    struct cluster_ids lineage;  /* the source's cluster, and those that it replaces */
    struct restored_access *end; /* that of the archive; NULL if it is not read */
};

/* Runs backup_keys_verify() on the source, and keeps its users and roles. */
[[nodiscard]] int restored_access_read(struct restored_access *access, struct backup_source *source,
                                       struct failure *failure);
void restored_access_deinit(struct restored_access *access);

bool restored_access_is_enforced(const struct restored_access *access);
/* If `path` is an archive, reads the end of the restored cluster, and of each that a restore or a
 * recovery relates to it. Adds the revocations from there to `revoked`. */
void restored_access_add_later(struct restored_access *access, const char *path);
/* Warns that the restore undoes later changes of users and roles. It names each such change if
 * restored_access_add_later() has found them. */
void restored_access_warn(const struct restored_access *access);
