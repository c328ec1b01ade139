/*
 * gather: combines Berkeley DB's writes of adjacent pages. The library makes a seek and a write for
 * each page, which costs the kernel about twice as much as one large write.
 */
#pragma once

#include <sys/types.h>

#include "base/arena.h"
#include "base/memory.h"

struct gather {
    int fd;
    off_t start, end;    /* of the gathered pages */
    off_t position;      /* of the library's next write */
    struct buffer pages; /* struct iovec */
    bool copies;
    struct arena memory; /* for the copies */
    int error;
};

/* Until gather_end(), the library's writes on this thread are deferred and seem to succeed. Their
 * file must stay open. Unless `copies` is set, the pages must also stay in place. Pages of the
 * buffer pool stay in place, but a page with the library's checksum is written from a temporary
 * buffer. */
void gather_begin(struct gather *gather, bool copies);
/* Writes the pages that are still deferred. After an error (a negative errno) the file must be
 * discarded. */
[[nodiscard]] int gather_end(struct gather *gather);

/* Berkeley DB's hooks call these. They return false if this thread is not gathering. */
bool gather_seek(off_t offset);
bool gather_write(int fd, const void *data, size_t size);
