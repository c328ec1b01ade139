/*
 * All lanes share the state's open files, which saves thousands of descriptors. One lock protects
 * these files, so a lane must never wait for the disk while it holds that lock. Berkeley DB, which
 * runs under the lock, is therefore made to read with RWF_NOWAIT, and fails if a block is not in
 * the kernel's page cache. The lane then releases the lock, reads the block from the disk itself,
 * and repeats the call to Berkeley DB. On a file system without RWF_NOWAIT, a lane reads each block
 * before it takes the lock, unless the block is in raftkv's own cache.
 */
#include "store/fs/fetch.h"

#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

#include "store/fs/sync.h"

static _Thread_local struct fetch *current;

void fetch_begin(struct fetch *fetch, bool waits, size_t ahead) {
    fetch->waits = waits;
    fetch->ahead = ahead;
    fetch->refused = false;
    current = fetch;
}

void fetch_end(void) {
    current = NULL;
}

int fetch_read(struct fetch *fetch, int fd, off_t offset, size_t size) {
    ssize_t n;

    fetch->data.size = 0;
    n = store_read_at(fd, buffer_reserve(&fetch->data, size), size, offset);
    if (n < 0)
        return (int)n;
    fetch->data.size = (size_t)n;
    fetch->start = offset;
    return 0;
}

static bool has_fetched(const struct fetch *fetch, off_t offset, size_t size) {
    return offset >= fetch->start && (size_t)(offset - fetch->start) + size <= fetch->data.size;
}

static ssize_t read_once(const struct fetch *fetch, int fd, void *data, size_t size, off_t offset) {
    if (fetch->waits)
        return pread(fd, data, size, offset);
    return preadv2(fd, &(struct iovec){data, size}, 1, offset, RWF_NOWAIT);
}

static void read_ahead(struct fetch *fetch, int fd, off_t offset) {
    ssize_t n;

    fetch->data.size = 0;
    n = read_once(fetch, fd, buffer_reserve(&fetch->data, fetch->ahead), fetch->ahead, offset);
    fetch->data.size = n > 0 ? (size_t)n : 0;
    fetch->start = offset;
}

ssize_t fetch_pread(int fd, void *data, size_t size, off_t offset) {
    struct fetch *fetch = current;
    ssize_t n;

    if (!fetch)
        return pread(fd, data, size, offset);
    if (!has_fetched(fetch, offset, size) && fetch->ahead > size)
        read_ahead(fetch, fd, offset);
    if (has_fetched(fetch, offset, size)) {
        memcpy(data, fetch->data.data + (offset - fetch->start), size);
        return (ssize_t)size;
    }
    n = read_once(fetch, fd, data, size, offset);
    /* Without `waits`, any failed or short read counts as refused, because some file systems reject
     * RWF_NOWAIT. If the error is real, the blocking read that follows reports it. */
    if (fetch->waits || n == (ssize_t)size)
        return n;
    fetch->refused = true;
    fetch->fd = fd;
    fetch->offset = offset;
    fetch->size = size;
    errno = EAGAIN;
    return -1;
}

bool fetch_has_refused(void) {
    return current && current->refused;
}
