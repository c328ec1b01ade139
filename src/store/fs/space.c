#include "store/fs/space.h"

#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/shortage.h"

enum { INODES_MIN = 8 };

static _Atomic bool exceeded_quota;

int store_measure_disk(const char *path, struct disk_room *ret) {
    struct statvfs status;

    if (statvfs(path, &status) < 0)
        return -errno;
    ret->bytes = (uint64_t)status.f_bavail * status.f_frsize;
    /* A file system that allocates inodes on demand reports a total of 0. One that needs a block
     * for each inode, such as f2fs, reports no more free inodes than free blocks. */
    ret->lacks_inodes =
        status.f_files > 0 && status.f_favail < INODES_MIN && status.f_favail < status.f_bavail;
    return 0;
}

int store_free_space(const char *path, uint64_t *ret) {
    struct disk_room room = {0};
    int r = store_measure_disk(path, &room);

    if (r == 0)
        *ret = room.bytes;
    return r;
}

bool store_note_no_space(int error) {
    if (is_out_of_space(error))
        exceeded_quota = error == -EDQUOT;
    return is_out_of_space(error);
}

/* It does not note -ENOSPC, which may be the result of an earlier call for a quota. */
int store_space_error(int error) {
    return error != -ENOSPC && store_note_no_space(error) ? -ENOSPC : error;
}

const char *store_strerror(int error) {
    return strerror(error == -ENOSPC && exceeded_quota ? EDQUOT : -error);
}

bool store_exceeded_quota(void) {
    return exceeded_quota;
}
