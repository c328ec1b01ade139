/* reader: reads sorted files through a cache. Functions return 0, ERROR_NOT_FOUND if there is no
 * such entry, file_read_error(), or -EAGAIN if they would have to wait but must not. */
#pragma once

#include <errno.h>

#include "base/error.h"
#include "store/lsm/file/cache.h"
#include "store/lsm/file/pages.h"
#include "store/lsm/file/read_ahead.h"

/* Belongs to one lane, but readers may share their pages and their cache. */
struct file_reader {
    struct pages *pages;
    struct block_cache *cache;
    /* A read of this many bytes or more returns -EAGAIN instead of waiting for the disk. 0: any
     * read may wait. */
    size_t refuses_from;
    uint64_t bytes_read;  /* bytes that did not come from the cache */
    struct read_attempt { /* see state_begin_attempt() */
        bool active, failed;
        uint64_t work; /* the work that is left */
    } attempt;
    struct read_ahead *ahead; /* for blocks that are read once; may be NULL */
};

/* More work than any attempt may do. */
constexpr uint64_t WORK_UNBOUNDED = UINT64_MAX;

/* Charges `work` to the current attempt, if there is one. Returns -EAGAIN if the attempt has too
 * little work left. One unit of work is about one row. */
static inline int file_reader_spend(struct file_reader *reader, uint64_t work) {
    struct read_attempt *attempt = &reader->attempt;

    if (!attempt->active)
        return 0;
    attempt->failed |= work > attempt->work;
    attempt->work -= attempt->failed ? 0 : work;
    return attempt->failed ? -EAGAIN : 0;
}

/* Reads stored bytes, bypassing the cache. */
[[nodiscard]] int file_read_content(struct file_reader *reader, const struct file *file,
                                    uint64_t offset, uint8_t *data, size_t size);
/* Checks the file's Bloom filter. Returns 0 if the file may have a key whose row_key_hash() is
 * `hash`. */
[[nodiscard]] int file_may_have(struct file_reader *reader, const struct file *file, uint32_t hash);

enum { LEVEL_ROOT, LEVEL_INDEX, LEVEL_DATA, FILE_LEVELS };

/* Set the first three members and zero the rest. */
struct file_cursor {
    struct file_reader *reader;
    const struct file *file;
    bool reads_once; /* data blocks are not added to the cache */
    struct block *blocks[FILE_LEVELS];
    size_t positions[FILE_LEVELS];
};

/* Releases the cursor's blocks. It can seek again afterwards, also in another file. */
void file_cursor_deinit(struct file_cursor *cursor);
/* Moves to the first entry at or after `key`; backwards, to the last one before it. */
[[nodiscard]] int file_cursor_seek(struct file_cursor *cursor, const struct row_key *key,
                                   bool backwards);
[[nodiscard]] int file_cursor_step(struct file_cursor *cursor, bool backwards);
/* Finds the data block that may have `key`, without reading it. It is quickest if `key` is the last
 * key of a block shortly after the previous result. Afterwards, the cursor has no entry until it
 * seeks. */
[[nodiscard]] int file_cursor_find_block(struct file_cursor *cursor, const struct row_key *key,
                                         struct block_address *ret);
/* Like a forward file_cursor_seek() in `file`, for a cursor that moves between value files. */
[[nodiscard]] int file_cursor_seek_value(struct file_cursor *cursor, const struct file *file,
                                         const struct row_key *key);

/* Return the key and the payload of the cursor's entry. Both point into blocks[LEVEL_DATA]. */
static inline struct row_key file_cursor_key(const struct file_cursor *cursor) {
    return block_key(cursor->blocks[LEVEL_DATA], cursor->positions[LEVEL_DATA]);
}

static inline struct bytes file_cursor_payload(const struct file_cursor *cursor) {
    return block_payload(cursor->blocks[LEVEL_DATA], cursor->positions[LEVEL_DATA]);
}

[[nodiscard]] int file_cursor_row(const struct file_cursor *cursor, struct row *ret);
