/* lookup: finds single rows in a layout. Functions return as those of file/reader.h. */
#pragma once

#include "store/lsm/file/reader.h"
#include "store/lsm/layout.h"

/* A row with the block that it points into. Zero-initialize it; a lookup replaces its content. */
struct found_row {
    struct row row;
    struct block *block;
};

void found_row_deinit(struct found_row *found);

/* The newest row in the runs, which may be a tombstone. `hash` is the key's row_key_hash(). */
int lookup_current(struct file_reader *reader, const struct layout *layout,
                   const struct row_key *key, uint32_t hash, struct found_row *found);
/* The old version that is visible at a revision. */
int lookup_old(struct file_reader *reader, const struct layout *layout, struct bytes key,
               uint64_t revision, struct found_row *found);

/* The entry of the value file that covers an id; NULL: none does. */
struct file_entry *lookup_value_file(const struct layout *layout, uint64_t id);
/* Sets row->record.value, which is valid while the cursor stays where it is. */
int lookup_value(struct file_cursor *cursor, const struct layout *layout, struct row *row);

/* A value file ends with the owner of each value: its key, modify revision and size. With them,
 * garbage collection finds the values in use without reading the others. This appends one. */
void owner_encode(const struct row *row, struct buffer *to);
/* Consumes one from `rest`. False: it is invalid. */
bool owner_decode(struct bytes *rest, struct row *ret);

/* The sum of version_bytes() over the versions in a history file that end after a revision. The
 * file has that sum for each end, in SPACE_SIZES. A damaged file counts in full until it expires.
 */
int history_bytes_after(struct file_reader *reader, const struct file *file, uint64_t revision,
                        uint64_t *ret);
/* The same for all history files. */
int lookup_history_bytes(struct file_reader *reader, const struct layout *layout, uint64_t revision,
                         uint64_t *ret);
