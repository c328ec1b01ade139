/*
 * Manages the directory of "backup --keep", whose files are named TIME-CLUSTER.backup. A new backup
 * displaces only older backups of the same cluster. Otherwise, the backups of a node that was wiped
 * and started empty would displace those of its lost data.
 *
 * An archiver also uses this module, to lock its directory. The functions return 0 or a negative
 * errno.
 */
#pragma once

#include <stdint.h>

struct backup_rotation {
    const char *directory;
    int fd;           /* holds the lock */
    char *incomplete; /* the path prefix for files that are being written */
    char name[64];    /* the file name of the new backup */
};

#define BACKUP_ROTATION_NULL ((struct backup_rotation){.fd = -1})

/* Creates the backup directory if necessary, locks it, and removes the temporary files of an
 * interrupted backup. Returns -EWOULDBLOCK if another process has the lock. */
[[nodiscard]] int backup_rotation_open(struct backup_rotation *rotation, const char *directory);
/* Removes the directory's temporary files that match an fnmatch(3) pattern. All their names start
 * with ARCHIVE_INCOMPLETE, so `pattern` describes only the rest of the name. */
[[nodiscard]] int backup_rotation_remove_incomplete(const struct backup_rotation *rotation,
                                                    const char *pattern);
/* Chooses the name of the new backup, and returns its path (malloc'd). */
char *backup_rotation_new_path(struct backup_rotation *rotation, uint64_t cluster_id);
/* Removes the oldest backups of the new backup's cluster, so that `keep` remain. Their revisions
 * tell which are the oldest, whatever the clock showed. The new backup always stays. */
[[nodiscard]] int backup_rotation_prune(const struct backup_rotation *rotation, uint64_t keep);
/* Removes all backups of this cluster, and no other file. */
[[nodiscard]] int backup_rotation_remove_all(const struct backup_rotation *rotation,
                                             uint64_t cluster_id);
void backup_rotation_close(struct backup_rotation *rotation);
