/*
 * cursor: merges tables, runs and history files into one sequence of rows. If several rows have the
 * same key, it returns the newest, even if that is a tombstone. Functions return 0, ERROR_NOT_FOUND
 * at the end of the range, or file_read_error().
 */
#pragma once

#include "store/lsm/file/reader.h"
#include "store/lsm/layout.h"
#include "store/lsm/table.h"

/* Set the first group of members and zero the rest. Then add sources, newest first, and seek. */
struct lsm_cursor {
    struct file_reader *reader;
    struct row_key low, high; /* low <= key < high */
    bool backwards;
    bool reads_once; /* see struct file_cursor */

    /* Valid until the cursor moves. row.fresh comes from the oldest source that has this key. */
    struct row row;
    bool from_table;   /* `row` comes from a table, not from a file */
    uint64_t examined; /* rows so far, including hidden ones */

    struct lsm_source *sources;
    size_t source_count;
    struct lsm_source **heap; /* the sources that have a row; the root has the next row */
    size_t heap_count;
};

void lsm_cursor_add_table(struct lsm_cursor *cursor, struct table *table, uint32_t savepoint,
                          bool with_old);
void lsm_cursor_add_run(struct lsm_cursor *cursor, const struct sorted_run *run);
void lsm_cursor_add_file(struct lsm_cursor *cursor, struct file_entry *entry);
void lsm_cursor_deinit(struct lsm_cursor *cursor);

/* Moves to the first row at or after `key`; backwards, to the last one before it. */
[[nodiscard]] int lsm_cursor_seek(struct lsm_cursor *cursor, const struct row_key *key);
[[nodiscard]] int lsm_cursor_next(struct lsm_cursor *cursor);
/* Skips ahead to `key`, but only in the sources that hold no old versions. The cursor's row must
 * come from such a source. */
[[nodiscard]] int lsm_cursor_skip_current(struct lsm_cursor *cursor, const struct row_key *key);

/* Returns the file that starts at the cursor's row, if no other source has a row within that file's
 * range of keys. Otherwise returns NULL. Only for a cursor that moves forwards. */
struct file *lsm_cursor_whole_file(const struct lsm_cursor *cursor);
