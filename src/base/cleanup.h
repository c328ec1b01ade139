/* Closes a file or directory when its variable goes out of scope. */
#pragma once

#include <dirent.h>
#include <unistd.h>

#include "base/memory.h"

static inline void close_descriptor(int *descriptor) {
    if (*descriptor >= 0)
        close(*descriptor);
}

static inline void close_directory(DIR **directory) {
    if (*directory)
        closedir(*directory);
}

#define _cleanup_close_ _cleanup_(close_descriptor)
#define _cleanup_closedir_ _cleanup_(close_directory)
