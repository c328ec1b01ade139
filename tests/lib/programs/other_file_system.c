/*
 * Makes a tmpfs behave like a file system that the test machine may lack, for a process that loads
 * this before libc (LD_PRELOAD). FILE_SYSTEM_AT is its mount point, and FILE_SYSTEM one of:
 *
 * - "quota": a lack of space is EDQUOT, and statvfs() does not show it.
 * - "f2fs": each inode needs a block, so no more inodes than blocks are free.
 * - "zfs": fallocate() only sets the size.
 *
 * With each of them, a new name needs space.
 */
#undef _FILE_OFFSET_BITS
#undef _FORTIFY_SOURCE

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(function) ((__typeof__(&(function)))dlsym(RTLD_NEXT, #function))

static bool is(const char *kind) {
    return strcmp(getenv("FILE_SYSTEM") ?: "", kind) == 0;
}

static bool has_room_for(const char *path) {
    const char *top = getenv("FILE_SYSTEM_AT");
    struct statvfs64 status;

    if (!top || strncmp(path, top, strlen(top)) != 0 || NEXT(statvfs64)(top, &status) < 0 ||
        status.f_bavail > 0 || access(path, F_OK) == 0)
        return true;
    errno = ENOSPC;
    return false;
}

static ssize_t translate(ssize_t result) {
    if (result < 0 && errno == ENOSPC && is("quota"))
        errno = EDQUOT;
    return result;
}

int statvfs64(const char *path, struct statvfs64 *status) {
    int r = NEXT(statvfs64)(path, status);

    if (r == 0 && is("quota"))
        status->f_bavail = status->f_bfree = status->f_blocks;
    if (r == 0 && is("f2fs") && status->f_favail > status->f_bavail)
        status->f_favail = status->f_ffree = status->f_bavail;
    return r;
}

int open64(const char *path, int flags, ...) {
    va_list arguments;
    int mode;

    va_start(arguments, flags);
    mode = flags & O_CREAT ? va_arg(arguments, int) : 0;
    va_end(arguments);
    if ((flags & O_CREAT) && !has_room_for(path))
        return (int)translate(-1);
    return NEXT(open64)(path, flags, mode);
}

int mkdir(const char *path, mode_t mode) {
    return (int)translate(has_room_for(path) ? NEXT(mkdir)(path, mode) : -1);
}

int rename(const char *from, const char *to) {
    return (int)translate(has_room_for(to) ? NEXT(rename)(from, to) : -1);
}

int fallocate64(int fd, int mode, off64_t offset, off64_t size) {
    if (is("zfs") && mode == 0)
        return lseek64(fd, 0, SEEK_END) < offset + size ? ftruncate64(fd, offset + size) : 0;
    return (int)translate(NEXT(fallocate64)(fd, mode, offset, size));
}

ssize_t write(int fd, const void *data, size_t size) {
    return translate(NEXT(write)(fd, data, size));
}

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset) {
    return translate(NEXT(pwrite64)(fd, data, size, offset));
}

ssize_t pwritev64(int fd, const struct iovec *pieces, int count, off64_t offset) {
    return translate(NEXT(pwritev64)(fd, pieces, count, offset));
}
