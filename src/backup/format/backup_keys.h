/*
 * Reads the keys of a backup in bounded memory. A first pass verifies the file and collects the
 * range tombstones, which come after the keys. Later passes return the keys that no tombstone
 * hides.
 *
 * Errors are those of backup_check(), and come with a message in `failure`.
 */
#pragma once

#include "backup/format/backup_context.h"
#include "backup/format/backup_read.h"
#include "proto/unpack.h"

struct backup_keys {
    /* The caller sets this first group of fields, and zeroes all others. */
    int fd;            /* borrowed; a file is read from its start, a pipe only once */
    struct bytes head; /* only for a pipe: what was read from it already */
    const struct backup_context *context;
    /* Optional: gets each shared record in the first pass. A result other than 0 ends the pass. */
    int (*shared)(void *data, const struct snapshot_shared *record, struct failure *failure);
    void *data;

    /* Results of the first pass */
    struct backup_summary summary;
    uint64_t stored; /* keys that the context wants, hidden ones included */
    Raftkv__V1__StoredDelete *tombstones[RANGE_DELETES_MAX];
    size_t tombstones_count;

    struct backup_file file;
    struct snapshot_chunk chunk;
    size_t next;     /* in the chunk */
    uint64_t passed; /* how many of the `stored` keys have been read */
    uint64_t size;   /* of the file; 0: unknown */
};

/* Runs the first pass, which verifies the file and collects the tombstones. */
[[nodiscard]] int backup_keys_verify(struct backup_keys *keys, struct failure *failure);
/* Returns the next key that the context wants, in ascending order, or ERROR_NOT_FOUND after the
 * last. The record is valid until the next call. */
[[nodiscard]] int backup_keys_next(struct backup_keys *keys, const struct snapshot_record **ret,
                                   struct failure *failure);
/* Makes backup_keys_next() start again at the first key. */
void backup_keys_rewind(struct backup_keys *keys);
void backup_keys_deinit(struct backup_keys *keys);

/* For a backup that is not in a file: does the work of the first pass for its next chunk. */
[[nodiscard]] int backup_keys_survey(struct backup_keys *keys, const struct snapshot_chunk *chunk,
                                     struct failure *failure);
/* After the first pass: whether a range tombstone hides the key with this modify revision. */
bool backup_keys_hides(const struct backup_keys *keys, struct bytes key, uint64_t revision);
