/* Pull's copy of the modes that push has stored for the files of a prefix. */
#pragma once

#include "library/raftkv.h"
#include "raftkvctl/compare/file_modes.h"

/* A zeroed struct has not been read yet. */
struct pushed_modes {
    struct file_modes table;
    bool is_current; /* the caller clears this whenever a key without a lease changes */
};

/* Reads the modes as they were at `revision`, unless they are current. The client processes events
 * meanwhile. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int pushed_modes_read(struct pushed_modes *modes, struct raftkv_client *client,
                                    const char *prefix, uint64_t revision, struct failure *failure);
