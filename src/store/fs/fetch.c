#include "store/fs/fetch.h"

#include <errno.h>
#include <sys/uio.h>
#include <unistd.h>

#include "store/fs/sync.h"

static _Thread_local struct fetch *current;

void fetch_begin(struct fetch *fetch, bool waits) {
    fetch->waits = waits;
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

ssize_t fetch_pread(int fd, void *data, size_t size, off_t offset) {
    struct fetch *fetch = current;

    if (fetch && offset >= fetch->start &&
        (size_t)(offset - fetch->start) + size <= fetch->data.size) {
        memcpy(data, fetch->data.data + (offset - fetch->start), size);
        return (ssize_t)size;
    }
    if (!fetch || fetch->waits)
        return pread(fd, data, size, offset);
    /* Some file systems refuse the flag. Any real error is left to the read that waits. */
    if (preadv2(fd, &(struct iovec){data, size}, 1, offset, RWF_NOWAIT) == (ssize_t)size)
        return (ssize_t)size;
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
