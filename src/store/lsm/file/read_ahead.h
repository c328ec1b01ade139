/*
 * read_ahead: a window of content for each value file, for a reader that visits all keys in order.
 * Such a reader takes values from all files in turn, and reads each file in ascending order.
 * Without windows, it would search an index and read a page for nearly every value, and might
 * open a file.
 */
#pragma once

#include "store/lsm/file/block.h"
#include "store/lsm/file/pages.h"

struct read_ahead;

/* Creates windows for at most `files` files. Returns NULL if there are too few to gain.
 * `are_current` says whether the files hold mostly current values. */
struct read_ahead *read_ahead_new(struct pages *pages, size_t files, bool are_current);
struct read_ahead *read_ahead_free(struct read_ahead *ahead);
/* Reads a part of the file through its window, and may wait for the disk. Returns false if the
 * caller has to read that part itself. */
bool read_ahead_copy(struct read_ahead *ahead, const struct file *file, uint64_t offset,
                     uint8_t *data, size_t size);

/* Where the reader was in a file's index. It owns references to the blocks, which may be NULL. */
struct index_position {
    struct block *root, *index;
    size_t in_root, in_index;
};

/* Returns the saved position for a file, or NULL if there are too many files to keep a position for
 * each. */
struct index_position *read_ahead_position(struct read_ahead *ahead, uint64_t file_number);
