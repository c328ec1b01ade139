/* An update is one attempt to make the pulled directory equal to the keys at one revision. */
#pragma once

#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/pull/hooks.h"
#include "raftkvctl/pull/key_files.h"
#include "raftkvctl/pull/target.h"

/* Optional callbacks that run during an update. A callback aborts the update by returning nonzero
 * with `failure` set. A callback may send requests to the cluster, although that can change pull's
 * copy of the keys. This is safe because the new files are already written by then. */
struct update_guard {
    int (*before_prepare)(void *data, struct failure *failure);
    int (*before_switch)(void *data, const struct tree_listing *old_files, struct failure *failure);
    void *data;
};

/* The caller sets the members from `target` to `may_be_undone`. pull_update_run() stores its
 * results in the others. */
struct pull_update {
    struct pull_target *target;
    const struct pull_hooks *hooks;
    struct key_files keys; /* must have passed key_files_check() */
    uint64_t revision;
    const struct file_modes *modes;
    struct update_guard guard;
    /* Set this if the caller may roll the update back. pull_update_run() then does not call
     * key_files_note_pushed(). The caller must call that function once the update is final. */
    bool may_be_undone;

    bool changed;
    size_t files;
    struct job_outcome prepared; /* the exit status and output of --prepare= */
};

/* Builds the new version in a separate directory, and checks it. Unless it is already installed,
 * swaps it with the pulled directory. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int pull_update_run(struct pull_update *update, struct failure *failure);
