/*
 * With _FORTIFY_SOURCE, the compiler replaces some calls of open(), read() and pread() with checked
 * variants, which glibc passes directly to the kernel. A test that defines those functions would
 * miss these calls. This file defines the variants, and passes them to the plain functions. Include
 * it once, in a file that has undefined _FORTIFY_SOURCE and _FILE_OFFSET_BITS.
 */
#pragma once

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

int checked_open(const char *path, int flags) __asm__("__open_2");
int checked_open64(const char *path, int flags) __asm__("__open64_2");
ssize_t checked_read(int fd, void *data, size_t size, size_t space) __asm__("__read_chk");
ssize_t checked_pread(int fd, void *data, size_t size, off_t offset,
                      size_t space) __asm__("__pread_chk");
ssize_t checked_pread64(int fd, void *data, size_t size, off64_t offset,
                        size_t space) __asm__("__pread64_chk");

static int checked_flags(int flags) {
    if (flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE)
        abort(); /* the caller has passed no mode */
    return flags;
}

static size_t checked_size(size_t size, size_t space) {
    if (size > space)
        abort();
    return size;
}

int checked_open(const char *path, int flags) {
    return open(path, checked_flags(flags));
}

int checked_open64(const char *path, int flags) {
    return open64(path, checked_flags(flags));
}

ssize_t checked_read(int fd, void *data, size_t size, size_t space) {
    return read(fd, data, checked_size(size, space));
}

ssize_t checked_pread(int fd, void *data, size_t size, off_t offset, size_t space) {
    return pread(fd, data, checked_size(size, space), offset);
}

ssize_t checked_pread64(int fd, void *data, size_t size, off64_t offset, size_t space) {
    return pread64(fd, data, checked_size(size, space), offset);
}
