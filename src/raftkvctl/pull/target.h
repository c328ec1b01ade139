/*
 * The target is the directory that pull manages. Next to the target, pull has a private work
 * directory, which holds pull's state and the candidate. The candidate is the directory in which
 * the next version is built. Functions that return an int return 0, or nonzero with `failure` set.
 *
 * After an exchange, the old directory stays in the work directory until the next update. A service
 * may still be listing it, and would see only some of the files if they were deleted at once.
 */
#pragma once

#include "raftkvctl/pull/private_paths.h"
#include "raftkvctl/pull/tree_listing.h"

struct pull_target {
    char *path, *work_path; /* the absolute paths of the target and its work directory */
    const char *name;       /* the last part of `path` */
    int parent, work;       /* directory descriptors; `work` is locked with flock() */
    struct private_paths private;

    uint64_t revision; /* the revision that the directory holds; 0: none */
    bool command_due;  /* the files have changed, and no command has succeeded since */
    /* The digest of the most recently installed version. pull_target_examine() sets it. */
    uint8_t installed_digest[FILE_DIGEST_SIZE];
};

#define PULL_TARGET_NULL ((struct pull_target){.parent = -1, .work = -1})

/* Opens the pulled directory `path`, and locks its work directory. Creates either directory if it
 * is missing. If an earlier pull was interrupted during an update, finds out and records which
 * version is installed. */
[[nodiscard]] int pull_target_open(struct pull_target *target, const char *path,
                                   struct failure *failure);
/* Whether pull's work directory has been deleted, moved or replaced since it was opened. */
bool pull_target_is_lost(const struct pull_target *target);
void pull_target_close(struct pull_target *target);

/* Reads the pulled directory's permissions, and records its private paths in target->private. If
 * the directory has been deleted, first creates it again with its last permissions. */
[[nodiscard]] int pull_target_read_permissions(struct pull_target *target,
                                               struct file_permissions *permissions,
                                               struct failure *failure);
/* Records in target->private which paths of the pulled directory are private. Errors are ignored,
 * because the next update repeats this scan and reports them. */
void pull_target_remember_permissions(struct pull_target *target);
/* Lists the pulled directory into `files`. Fails if it contains a file that pull has not
 * written. */
[[nodiscard]] int pull_target_examine(struct pull_target *target, struct tree_listing *files,
                                      struct failure *failure);

/* Creates the empty candidate directory, in which the next version is built. The caller closes
 * *ret_fd. */
[[nodiscard]] int pull_target_new_candidate(const struct pull_target *target, int *ret_fd,
                                            struct failure *failure);
void pull_target_drop_candidate(const struct pull_target *target);
/* Atomically swaps the pulled directory with the candidate directory, which holds the new version.
 * The caller must have synced the candidate. */
[[nodiscard]] int pull_target_switch(struct pull_target *target, uint64_t revision,
                                     const struct tree_listing *files, struct failure *failure);
/* Records that the installed version is also that of `revision`, so that --stale does not go back
 * to a version in between. If the disk refuses, the old revision stays recorded. */
void pull_target_note_unchanged(struct pull_target *target, uint64_t revision);
[[nodiscard]] int pull_target_note_command_done(struct pull_target *target,
                                                struct failure *failure);

/* Call it before pull_target_switch() to make a rollback possible, also after a crash. It saves
 * `files`, the listing of the version that is about to be replaced. */
[[nodiscard]] int pull_target_keep_previous(const struct pull_target *target,
                                            const struct tree_listing *files,
                                            struct failure *failure);
void pull_target_forget_previous(const struct pull_target *target);
/* Rolls the pulled directory back to the version that pull_target_keep_previous() has recorded.
 * Sets `command_due`, because the files have changed again. Returns ERROR_NOT_FOUND if there is
 * nothing to roll back. */
[[nodiscard]] int pull_target_restore_previous(struct pull_target *target, struct failure *failure);
