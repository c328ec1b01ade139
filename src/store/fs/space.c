#include "store/fs/space.h"

#include <errno.h>
#include <sys/statvfs.h>

enum { INODES_MIN = 8 };

static _Atomic bool exceeded_quota;

int store_measure_disk(const char *path, struct disk_room *ret) {
    struct statvfs status;

    if (statvfs(path, &status) < 0)
        return -errno;
    ret->bytes = (uint64_t)status.f_bavail * status.f_frsize;
    /* A file system that allocates inodes on demand reports a total of 0. */
    ret->lacks_inodes = status.f_files > 0 && status.f_favail < INODES_MIN;
    return 0;
}

int store_free_space(const char *path, uint64_t *ret) {
    struct disk_room room = {0};
    int r = store_measure_disk(path, &room);

    if (r == 0)
        *ret = room.bytes;
    return r;
}

int store_space_error(int error) {
    if (error != -ENOSPC && error != -EDQUOT)
        return error;
    exceeded_quota = error == -EDQUOT;
    return -ENOSPC;
}

bool store_exceeded_quota(void) {
    return exceeded_quota;
}
