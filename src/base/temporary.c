#include "base/temporary.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/shortage.h"

const char *temporary_directory(void) {
    return environment_value("TMPDIR") ?: "/var/tmp";
}

static const char in_memory[] = "memory";

const char *temporary_directory_or_memory(const char *directory, uint64_t size) {
    struct failure ignored;
    _cleanup_close_ int fd = temporary_open(directory, &ignored);
    struct statvfs disk;

    return fd >= 0 && fstatvfs(fd, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize > size
               ? directory
               : in_memory;
}

static int fail(const char *directory, int error, struct failure *failure) {
    failure_set(failure, is_out_of_space(-error) ? ERROR_NO_SPACE : ERROR_INTERNAL,
                "Cannot write a temporary file in %s: %s. Set TMPDIR to use another directory.",
                directory, strerror(error));
    return -error;
}

int temporary_open(const char *directory, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/.raftkv.XXXXXX", directory);
    int fd = directory == in_memory ? memfd_create("raftkv", MFD_CLOEXEC)
                                    : open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    if (fd >= 0)
        return fd;
    if (directory == in_memory)
        return fail(directory, errno, failure);
    /* Not all file systems have O_TMPFILE. There, the file has a name for a moment. */
    fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return fail(directory, errno, failure);
    (void)unlink(path);
    return fd;
}

int temporary_write(int fd, const char *directory, struct bytes data, struct failure *failure) {
    bool is_full = directory == in_memory &&
                   lseek(fd, 0, SEEK_CUR) / sysconf(_SC_PAGESIZE) > sysconf(_SC_PHYS_PAGES) / 4;
    int r = is_full ? -ENOSPC : fd_write(fd, data);

    return r < 0 ? fail(directory, -r, failure) : 0;
}
