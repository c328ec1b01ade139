/*
 * Pull records which paths of its directory have been made private on this machine, and keeps them
 * private in later versions. A path stays recorded even if one version lacks it, or if the
 * directory is deleted. For a directory on a tmpfs, the record also survives a reboot.
 *
 * Functions that return an int return 0, or nonzero with `failure` set.
 */
#pragma once

#include "base/error.h"
#include "raftkvctl/pull/permission_table.h"

/* The record of private paths. Zero it before private_paths_load(). */
struct private_paths {
    struct permission_table table;
    const char *directory;
    char *file;
    /* If `file` is on a tmpfs or ramfs: the path of a copy on disk, which survives a reboot.
     * Otherwise NULL. */
    char *lasting_file;
    struct buffer saved;
    /* The permissions that pull has given to the installed files that were pushed as private or
     * executable. A file that still has them is not recorded in `table`, so it follows the next
     * push. */
    struct permission_table pushed;
    char *pushed_file;
};

/* Loads the record of private paths from pull's work directory. If a reboot has erased it there,
 * loads the copy in `lasting_file`. `directory` is borrowed. */
[[nodiscard]] int private_paths_load(struct private_paths *paths, const char *directory,
                                     const char *work_path, struct failure *failure);
/* Finds the private paths in the directory `fd`, and saves their current permissions in the
 * record. */
[[nodiscard]] int private_paths_scan(struct private_paths *paths, int fd, struct failure *failure);
/* Call it after an update, and before private_paths_scan(). Records `top`, the permissions of the
 * pulled directory, from which the new files have inherited theirs. */
void private_paths_set_inherited(struct private_paths *paths, const struct file_permissions *top);
/* Call it after an update, and before private_paths_scan(). Takes the rows out of `pushed`. */
void private_paths_set_pushed(struct private_paths *paths, struct permission_table *pushed);
/* Whether a file has the permissions `own` only because it was pushed as private. */
bool private_paths_is_as_pushed(const struct private_paths *paths, const char *path,
                                const struct file_permissions *own);
/* Returns the recorded permissions of a private path, or NULL if the path inherits its permissions.
 * `type` is S_IFREG or S_IFDIR. The path of the pulled directory itself is ".". */
const struct file_permissions *private_paths_find(const struct private_paths *paths,
                                                  const char *path, mode_t type);
void private_paths_deinit(struct private_paths *paths);
