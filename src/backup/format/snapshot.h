/*
 * snapshot: a whole state at one applied index as bytes: a header, then chunks of records in key
 * order, the shared records in name order and, between members, the history. What streams, stages
 * and backups hold.
 *
 * A chunk is an encoded SnapshotChunk (proto/snapshot.proto), then four bytes, little-endian: the
 * CRC-32C of all encoded SnapshotChunks up to and including this one. So a chunk fits only behind
 * the one it was made to follow.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "backup/format/state_record.h"
#include "base/arena.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/memory.h"

enum {
    SNAPSHOT_CHUNK_BYTES_MAX = 1024 * 1024, /* of records in a chunk, about */
    SNAPSHOT_CHUNK_RECORDS_MAX = 16384,
    /* One record may come on top. */
    SNAPSHOT_CHUNK_SIZE_MAX = SNAPSHOT_CHUNK_BYTES_MAX + VALUE_SIZE_MAX + KEY_SIZE_MAX + 1024,
    SNAPSHOT_CONFIGURATION_MAX = 64 * 1024,
    SNAPSHOT_HEADER_SIZE_MAX = SNAPSHOT_CONFIGURATION_MAX + 1024,
};

/* What is known of a snapshot before its first chunk. */
struct snapshot_header {
    uint64_t index;               /* applied; never 0 */
    uint64_t term;                /* of index; never 0 */
    uint64_t configuration_index; /* 0: no configuration was applied yet */
    uint8_t *configuration;       /* raft's encoding; NULL with configuration_index 0 */
    size_t configuration_size;
    uint64_t records_estimate; /* about how many keys there are; 0 in an empty state */
    uint64_t bytes_estimate;   /* about how many bytes of keys and values */
    uint32_t protocol; /* of peers, which a member must speak to understand the log; 0: any */
};

#define SNAPSHOT_HEADER_NULL ((struct snapshot_header){0})

void snapshot_header_deinit(struct snapshot_header *header);

/* How far back the history in a snapshot reaches. */
struct snapshot_history {
    uint64_t from;          /* the first revision whose changes it has; 0: there is no history */
    uint64_t complete_from; /* earlier revisions can be watched, but not read */
};

/* The parts of a snapshot, in their order. */
enum snapshot_section {
    SECTION_KEYS,
    SECTION_SHARED,
    SECTION_OLD_VERSIONS,
    SECTION_CHANGES,
};

/* Reading chunks, in the order they were made: what a stage and a backup share. */

struct snapshot_reader {
    uint64_t index;                  /* of the snapshot */
    uint64_t chunks, records, bytes; /* read so far; chunks is also the sequence number expected */
    uint64_t shared_records, shared_bytes; /* not in those above */
    uint32_t checksum;
    uint32_t protocol; /* that a member must speak to understand the log */
    bool complete;     /* the last chunk was read */
    struct snapshot_history history;
    /* The position of the last item. */
    enum snapshot_section section;
    struct buffer key;
    uint64_t revision;
    uint32_t number;
};

/* Items are ordered by these fields. */
struct snapshot_position {
    enum snapshot_section section;
    struct bytes key;  /* or name */
    uint64_t revision; /* the end of an old version; that of a piece of changes */
    uint32_t number;
};

/* A record of a chunk; the pointers are into what was decoded. */
struct snapshot_record {
    const uint8_t *key;
    size_t key_size;
    struct state_record record;
    uint64_t end; /* of an old version; otherwise 0 */
};

/* The same of a shared record. */
struct snapshot_shared {
    struct bytes name, data;
};

/* A piece of the list of changes, and the position of its last change. */
struct snapshot_changes {
    uint64_t revision;
    uint32_t number;
    struct bytes data;
};

/* A decoded chunk. */
struct snapshot_chunk {
    struct snapshot_record *records;
    size_t count;
    struct snapshot_shared *shared; /* they follow the records */
    size_t shared_count;
    struct snapshot_record *old_versions;
    size_t old_count;
    struct snapshot_changes *changes;
    size_t changes_count;
    struct snapshot_history history;
    bool last;
    uint32_t protocol;
    struct arena memory; /* of the decoded message */
    /* How the reader stands behind it. */
    uint64_t bytes, shared_bytes;
    struct snapshot_position position;
    uint32_t checksum;
};

/* For the chunks of the snapshot at this index. */
void snapshot_reader_init(struct snapshot_reader *reader, uint64_t index);
void snapshot_reader_deinit(struct snapshot_reader *reader);
/*
 * Decodes the next chunk and checks all of it: checksum, index, sequence number, totals, sizes and
 * revisions of each record, keys and names ascending. -EBADMSG with the reason; the reader is as
 * before then. It moves on only with snapshot_reader_accept(). snapshot_chunk_deinit() frees *ret,
 * which points into `data`.
 */
int snapshot_reader_decode(const struct snapshot_reader *reader, const void *data, size_t size,
                           struct snapshot_chunk *ret, struct failure *failure);
void snapshot_reader_accept(struct snapshot_reader *reader, const struct snapshot_chunk *chunk);
void snapshot_chunk_deinit(struct snapshot_chunk *chunk);
