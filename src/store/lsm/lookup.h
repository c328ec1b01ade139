/* lookup: finds single rows in a layout. Functions return as those of file/reader.h. */
#pragma once

#include "store/lsm/file/reader.h"
#include "store/lsm/layout.h"

/* A row with the block that it points into. Zero-initialize it; a lookup replaces its content.
 * Lookups in key order are quicker if they reuse one found_row, because they try its blocks
 * first. */
struct found_row {
    struct row row;
    struct block *block;
    struct block *earlier; /* the last block that came from another file; may be NULL */
};

void found_row_deinit(struct found_row *found);

/* Finds the key's newest row in the runs, which may be a tombstone. `hash` is the key's
 * row_key_hash(). */
[[nodiscard]] int lookup_current(struct file_reader *reader, const struct layout *layout,
                                 const struct row_key *key, uint32_t hash, struct found_row *found);
/* Finds the old version of the key that is visible at `revision`. */
[[nodiscard]] int lookup_old(struct file_reader *reader, const struct layout *layout,
                             struct bytes key, uint64_t revision, struct found_row *found);

/* Sums version_bytes() over the history file's versions that end after `revision`. The file stores
 * that sum in SPACE_SIZES, for each revision at which a version ends. For a damaged file, all
 * versions count until the file expires. */
[[nodiscard]] int history_bytes_after(struct file_reader *reader, const struct file *file,
                                      uint64_t revision, uint64_t *ret);
/* The sum of history_bytes_after() over all history files. */
[[nodiscard]] int lookup_history_bytes(struct file_reader *reader, const struct layout *layout,
                                       uint64_t revision, uint64_t *ret);
