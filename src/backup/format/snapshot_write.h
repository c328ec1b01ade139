/*
 * Encoding the chunks of a snapshot. Add items in the order of backup/format/snapshot.h, and end a
 * chunk when it is full. Only the last chunk may be empty. Nothing is validated here;
 * backup_writer_chunk() does that for backups.
 */
#pragma once

#include "backup/format/snapshot.h"

/* The state of a snapshot that is being encoded. Set `index`, `protocol` and `history`, and zero
 * the rest. The struct owns no memory. */
struct snapshot_writer {
    uint64_t index;
    uint32_t protocol; /* as in the header; lease IDs chosen by clients need version 5 */
    struct snapshot_history history;

    uint64_t chunks, records, bytes; /* as in struct snapshot_reader */
    uint64_t shared_records, shared_bytes;
    uint32_t checksum;
    size_t items, size; /* of the open chunk */
};

/* These functions append one item to the open (unfinished) chunk, which is at the end of the buffer
 * `chunk`. */
void snapshot_write_record(struct snapshot_writer *writer, const struct snapshot_record *record,
                           struct buffer *chunk);
void snapshot_write_shared(struct snapshot_writer *writer, const struct snapshot_shared *shared,
                           struct buffer *chunk);
void snapshot_write_changes(struct snapshot_writer *writer, const struct snapshot_changes *changes,
                            struct buffer *chunk);

/* Whether to end the open chunk. max_bytes is at most SNAPSHOT_CHUNK_BYTES_MAX. */
bool snapshot_chunk_is_full(const struct snapshot_writer *writer, size_t max_bytes);
void snapshot_end_chunk(struct snapshot_writer *writer, bool last, struct buffer *chunk);
