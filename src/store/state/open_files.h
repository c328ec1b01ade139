/* How many of the process's file descriptors the state may use. The daemon keeps connections from
 * using them. */
#pragma once

#include <sys/param.h>
#include <sys/resource.h>

#include "store/state/state.h"

/* The soft limit matters for the offline tools, which do not raise it. */
static inline size_t state_open_files_max(void) {
    enum { OPEN_FILES_MIN = 128, SHARE_OF_LIMIT = 16, SHARE_OF_SOFT_LIMIT = 4 };
    struct rlimit limit = {0};
    rlim_t share;

    (void)getrlimit(RLIMIT_NOFILE, &limit);
    share = MIN(limit.rlim_max / SHARE_OF_LIMIT, limit.rlim_cur / SHARE_OF_SOFT_LIMIT);
    return MIN(MAX(share, OPEN_FILES_MIN), STATE_OPEN_FILES_MAX);
}
