/* For a program that defines pwrite(): passes each pwritev() to it as one write. Include it once.
 */
#pragma once

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t pwritev(int fd, const struct iovec *pieces, int count, off_t offset) {
    size_t size = 0;
    char *data;
    ssize_t n;

    for (int i = 0; i < count; i++)
        size += pieces[i].iov_len;
    data = malloc(size + 1);
    if (!data) { /* abort as xmalloc() does; tests of failing allocations expect that */
        fputs("Out of memory, exiting.\n", stderr);
        abort();
    }
    size = 0;
    for (int i = 0; i < count; size += pieces[i++].iov_len)
        memcpy(data + size, pieces[i].iov_base, pieces[i].iov_len);
    n = pwrite(fd, data, size, offset);
    free(data);
    return n;
}

ssize_t pwritev64(int fd, const struct iovec *pieces, int count, off64_t offset) {
    return pwritev(fd, pieces, count, offset);
}
