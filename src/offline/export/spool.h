/*
 * spool: the files in which a running node converts a backup into etcd's format. They have no
 * names, so a crash leaves nothing behind. They take about the snapshot's size. The node only lends
 * that space (store/fs/space.h), and the spool gives it back before the node's reserve is reached.
 * All functions block.
 *
 * Errors come with a message. After an error, only spool_close() may follow.
 */
#pragma once

#include <stdatomic.h>

#include "offline/export/export.h"
#include "store/fs/space.h"

struct spool {
    struct backup_context context;
    struct backup_header header;
    uint64_t spared; /* the free space that must remain */
    uint64_t needed; /* the free space at the start */
    struct space_loan files[2];
    size_t files_count;
    struct etcd_stream *stream;
    bool gave_way;            /* spool_guard() has freed the files */
    atomic_bool is_cancelled; /* another thread may set it to make a function fail soon */
};

/* Does not block. Borrows `directory`, and takes over the header. `reserve` is ReserveBytes=.
 * `count` is the number of the node's spools with this one. The others may have yet to fill their
 * files. */
void spool_init(struct spool *spool, const char *directory, uint64_t reserve, unsigned count,
                struct backup_header *header);
/* Adds the next chunk of the backup. */
[[nodiscard]] int spool_append(struct spool *spool, struct bytes chunk, struct failure *failure);
[[nodiscard]] int spool_convert(struct spool *spool, struct failure *failure);
/* Replaces the buffer's contents with the next part of the snapshot, which lacks its SHA-256. The
 * buffer is empty at the end. */
[[nodiscard]] int spool_read(struct spool *spool, struct buffer *buffer, struct failure *failure);
/* Call it often between the other calls. If the disk is short of space, it frees the files, and the
 * next call fails with ERROR_NO_SPACE. */
void spool_guard(struct spool *spool);
void spool_close(struct spool *spool);
