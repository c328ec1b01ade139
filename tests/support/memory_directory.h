#pragma once

#include <stdint.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Where to put files that need no disk. A container's /dev/shm has only 64 MiB, too little for
 * tests that run side by side. */
static inline const char *memory_directory(void) {
    struct statvfs status;

    if (access("/dev/shm", W_OK | X_OK) < 0 || statvfs("/dev/shm", &status) < 0 ||
        (uint64_t)status.f_bavail * status.f_frsize < UINT64_C(1) << 30)
        return "/tmp";
    return "/dev/shm";
}
