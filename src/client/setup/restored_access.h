/* restored_access: reads the users and roles in a backup. They are needed to warn that a restore
 * brings back access that was revoked after the backup. */
#pragma once

#include "backup/backup_source.h"

/* Users or roles, in the order of their names. */
struct access_records {
    ProtobufCMessage **items;
    size_t count;
};

struct restored_access {
    struct access_records users, roles;
    bool is_disabled;
    bool has_later_changes; /* the archive continues after the restored point */
};

/* Runs backup_keys_verify() on the source, and keeps its users and roles. */
int restored_access_read(struct restored_access *access, struct backup_source *source,
                         struct failure *failure);
void restored_access_deinit(struct restored_access *access);

bool restored_access_is_enforced(const struct restored_access *access);
/* Returns the time up to which the user's certificates are revoked, or 0. */
uint64_t restored_access_revoked_until(const struct restored_access *access, const char *user);
/* Warns that the restore undoes later changes of users and roles. If `path` is an archive with
 * later changes, it reads the archive to its end, and names each such change. */
void restored_access_warn(const struct restored_access *access, const char *path);
