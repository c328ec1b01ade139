/* One attempt to bring the directory to a revision. */
#pragma once

#include "client/pull/hooks.h"
#include "client/pull/key_files.h"
#include "client/pull/target.h"

/* Set the first four members, and zero the rest. */
struct pull_update {
    struct pull_target *target;
    const struct pull_hooks *hooks;
    struct key_files keys; /* checked */
    uint64_t revision;

    bool changed;
    size_t files;
    struct job_outcome prepared; /* with the output of --prepare= */
};

/* Returns 0, or another value with the failure. */
int pull_update_run(struct pull_update *update, struct failure *failure);
