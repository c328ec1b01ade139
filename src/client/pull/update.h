/* One attempt to bring the directory to a revision. */
#pragma once

#include "client/pull/hooks.h"
#include "client/pull/key_files.h"
#include "client/pull/target.h"

/* Lets the caller refuse the next step, by returning a failure. Zeroed, it allows all. The keys
 * have been written by then, so the mirror may change. */
struct update_guard {
    int (*before_prepare)(void *data, struct failure *failure);
    int (*before_switch)(void *data, const struct tree_listing *old_files, struct failure *failure);
    void *data;
};

/* Set the first six members, and zero the rest. */
struct pull_update {
    struct pull_target *target;
    const struct pull_hooks *hooks;
    struct key_files keys; /* checked */
    uint64_t revision;
    struct update_guard guard;
    bool may_be_undone; /* if so, the caller calls key_files_note_pushed() after its checks */

    bool changed;
    size_t files;
    struct job_outcome prepared; /* with the output of --prepare= */
};

/* Returns 0, or another value with the failure. */
int pull_update_run(struct pull_update *update, struct failure *failure);
