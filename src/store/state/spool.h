/*
 * spool: a queue of rows that overflows into a temporary file. It is never synced, and has no use
 * after a crash. Functions return 0 or a negative errno.
 */
#pragma once

#include "store/lsm/file/block.h"

/* Set the first two members and zero the rest. */
struct spool {
    char *path;        /* owned */
    size_t block_size; /* about this many bytes stay in memory */
    uint64_t weight;   /* of its rows */
    struct block_builder block;
    struct buffer written; /* the address and checksum of each block in the file */
    uint64_t file_size;
};

typedef int (*spool_visit)(void *data, const struct row *row);

/* Adds a copy of the row. Its value must be inline, not in a value file. */
[[nodiscard]] int spool_add(struct spool *spool, const struct row *row);
/* Passes the rows to `visit` in the order in which they were added, and then removes them and the
 * file. Stops at the first error, including one that `visit` returns. */
[[nodiscard]] int spool_drain(struct spool *spool, spool_visit visit, void *data);
/* Frees the memory, but does not remove the file. */
void spool_deinit(struct spool *spool);
