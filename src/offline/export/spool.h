/*
 * spool: the files in which a running node converts a backup into etcd's format. They have no
 * names, so a crash leaves nothing behind. They take about twice the backup's size, and never the
 * space that the node keeps in reserve. All functions block.
 *
 * Errors come with a message. After an error, only spool_close() may follow.
 */
#pragma once

#include <stdatomic.h>

#include "backup/format/backup.h"

struct spool {
    const char *directory;
    uint64_t size;   /* an estimate until the conversion, and then that of the snapshot */
    uint64_t spared; /* the free space that must remain */
    int backup, snapshot;
    uint64_t offset;          /* of the next byte to read */
    atomic_bool is_cancelled; /* another thread may set it to make a function fail soon */
};

/* Does not block. Borrows `directory`. `reserve` is ReserveBytes=. */
void spool_init(struct spool *spool, const char *directory, uint64_t reserve,
                const struct snapshot_header *header);
/* Adds the next part of the backup. */
int spool_append(struct spool *spool, struct bytes data, struct failure *failure);
int spool_convert(struct spool *spool, struct failure *failure);
/* Replaces the buffer's contents with the next part of the snapshot, which lacks its SHA-256. The
 * buffer is empty at the end. */
int spool_read(struct spool *spool, struct buffer *buffer, struct failure *failure);
void spool_close(struct spool *spool);
