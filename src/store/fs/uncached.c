#include "store/fs/uncached.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>

#include "base/cleanup.h"

enum { ALIGNMENT = 4096 }; /* of memory, offsets and sizes, for O_DIRECT */

static int read_aligned(const char *path, int flags, uint64_t offset, size_t size,
                        struct buffer *ret) {
    size_t skip = offset % ALIGNMENT, total = roundup(skip + size, ALIGNMENT), done = 0;
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | flags);
    uint8_t *aligned;
    ssize_t n;

    if (fd < 0)
        return -errno;
    ret->size = 0;
    aligned = buffer_reserve(ret, total + ALIGNMENT);
    aligned += -(uintptr_t)aligned % ALIGNMENT;
    do {
        n = pread(fd, aligned + done, total - done, (off_t)(offset - skip + done));
        if (n < 0 && errno != EINTR)
            return -errno;
        done += (size_t)MAX(n, 0);
    } while (n != 0 && done < total && done % ALIGNMENT == 0);
    ret->size = done > skip ? MIN(done - skip, size) : 0;
    memmove(ret->data, aligned + skip, ret->size);
    return 0;
}

int store_read_uncached(const char *path, uint64_t offset, size_t size, struct buffer *ret) {
    int r = read_aligned(path, O_DIRECT, offset, size, ret);

    if (r != -EINVAL)
        return r;
    store_drop_cache(path);
    return read_aligned(path, 0, offset, size, ret);
}

void store_drop_cache(const char *path) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd >= 0)
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}
