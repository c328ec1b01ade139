/* Sets the permissions of the candidate, the directory in which pull builds the next version. Also
 * rejects unsafe entries that --prepare= has created there, such as hard links. */
#pragma once

#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/pull/target.h"

/* The permissions of the version that is being built. The caller sets `modes` and `prefix`, and
 * zeroes the rest. */
struct candidate_permissions {
    const struct file_modes *modes;
    const char *prefix;
    struct permission_table pushed; /* for private_paths_set_pushed() */
    /* `directory` holds the permissions of the pulled directory. `top` holds those of the new
     * directory that will replace it. */
    struct file_permissions directory, top;
    struct permission_table given; /* the permissions that each path had before --prepare= ran */
    mode_t umask;                  /* the umask with which --prepare= runs */
};

/* Sets the permissions of all paths in `candidate`, the directory of the new version. Call it after
 * writing the files, and again after --prepare=. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int candidate_permissions_set(struct candidate_permissions *permissions,
                                            struct pull_target *target, int candidate,
                                            struct failure *failure);
void candidate_permissions_deinit(struct candidate_permissions *permissions);
