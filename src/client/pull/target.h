/*
 * The directory that pull manages, and the private work directory beside it. Functions that return
 * an int return 0, or another value with the failure.
 */
#pragma once

#include "client/pull/tree_listing.h"
#include "client/pull/private_paths.h"

struct pull_target {
    char *path, *work_path; /* absolute */
    const char *name;       /* the last part of `path` */
    int parent, work;       /* `work` is locked */
    struct private_paths private;

    uint64_t revision; /* that the directory holds; 0: none */
    bool command_due;  /* the files have changed, and no command has succeeded since */
};

#define PULL_TARGET_NULL ((struct pull_target){.parent = -1, .work = -1})

/* Creates what is missing, and completes a switch that was interrupted. */
int pull_target_open(struct pull_target *target, const char *path, struct failure *failure);
/* Whether the work directory is no longer at its path. */
bool pull_target_is_lost(const struct pull_target *target);
void pull_target_close(struct pull_target *target);

/* Reads the directory's permissions, and updates `private`. If it has been deleted, it is created
 * with the last ones. */
int pull_target_read_permissions(struct pull_target *target, struct file_permissions *permissions,
                                 struct failure *failure);
/* Updates `private` if it can. The next update reports an error. */
void pull_target_remember_permissions(struct pull_target *target);
/* Lists the directory, and refuses a file that pull has not written. */
int pull_target_examine(struct pull_target *target, struct tree_listing *files,
                        struct failure *failure);

/* Creates an empty candidate. The caller closes *ret_fd. */
int pull_target_new_candidate(const struct pull_target *target, int *ret_fd,
                              struct failure *failure);
void pull_target_drop_candidate(const struct pull_target *target);
/* Replaces the directory with the candidate, which must be on disk. */
int pull_target_switch(struct pull_target *target, uint64_t revision,
                       const struct tree_listing *files, struct failure *failure);
int pull_target_note_command_done(struct pull_target *target, struct failure *failure);

/* Lets the next switch be undone, also after a crash. `files` are those of the directory. */
int pull_target_keep_previous(const struct pull_target *target, const struct tree_listing *files,
                              struct failure *failure);
void pull_target_forget_previous(const struct pull_target *target);
/* Undoes that switch, which makes the command due. ERROR_NOT_FOUND: there is none to undo. */
int pull_target_restore_previous(struct pull_target *target, struct failure *failure);
