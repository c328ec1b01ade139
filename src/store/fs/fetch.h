/*
 * fetch: keeps Berkeley DB from waiting for the disk. Its reads get only what the page cache has,
 * and fail otherwise. The caller can then release its lock, wait for the data, and repeat the call.
 */
#pragma once

#include <sys/types.h>

#include "base/memory.h"

/* Valid when zeroed. The owner frees `data`. */
struct fetch {
    bool waits;
    size_t ahead;
    bool refused; /* the read described by fd, offset and size has failed since fetch_begin() */
    int fd;
    off_t offset;
    size_t size;

    struct buffer data; /* from fetch_read() */
    off_t start;
};

/* Until fetch_end(), the library's reads on this thread are served from the fetched data or from
 * the page cache. If `waits` is set, they may also go to the disk. All reads must be of one file.
 * If the library asks for fewer than `ahead` bytes, `ahead` bytes are fetched, to serve its
 * following reads. */
void fetch_begin(struct fetch *fetch, bool waits, size_t ahead);
void fetch_end(void);
/* Reads a part of the file into fetch->data, replacing its content, and waits for the disk if
 * necessary. At the end of the file, it gets fewer than `size` bytes. Returns 0 or a negative
 * errno. */
[[nodiscard]] int fetch_read(struct fetch *fetch, int fd, off_t offset, size_t size);

/* The pread() that Berkeley DB's hook calls. */
ssize_t fetch_pread(int fd, void *data, size_t size, off_t offset);
/* Whether a read was refused. After a failed pread(), Berkeley DB tries a seek and a read(), so the
 * seek must fail too. */
bool fetch_has_refused(void);
