/* How many of the process's file descriptors the state may use. The daemon keeps connections from
 * using them. */
#pragma once

#include <sys/param.h>
#include <sys/resource.h>

#include "store/state/state.h"

static inline size_t state_open_files_max(void) {
    enum { OPEN_FILES_MIN = 128, SHARE_OF_LIMIT = 64 };
    struct rlimit limit = {0};

    (void)getrlimit(RLIMIT_NOFILE, &limit);
    return MIN(MAX(limit.rlim_max / SHARE_OF_LIMIT, OPEN_FILES_MIN), STATE_OPEN_FILES_MAX);
}
