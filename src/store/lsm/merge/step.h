/*
 * step: one bounded change of a layout: a flush, or a part of a merge. It writes new files and
 * edits a private copy of the layout, so a failure leaves the state as it was. Functions return 0
 * or a negative errno.
 *
 * Garbage is collected only once it exceeds a share of the files' size: normally an eighth, a
 * quarter while writes keep filling tables, and 1/32 on a nearly full disk. Files are written in
 * small pieces, so a sync of the raft log waits for at most one piece.
 */
#pragma once

#include "store/lsm/file/reader.h"
#include "store/lsm/file/writer.h"
#include "store/lsm/layout.h"
#include "store/lsm/merge/mode.h"

/* All sizes are derived from the file size, so that tests reach all code with little data. */
/* Only tests set this. It makes value files in the order of ids, and pages with Berkeley DB's
 * checksum, so that the readers of format 5 get random input. */
extern bool step_writes_format_5;

struct lsm_sizes {
    size_t file, page;
    size_t large_value;         /* values of at least this size are stored apart from their keys */
    size_t tombstones_per_seek; /* stepping over this many costs more than seeking past them */
};

/* Derives the sizes from a file size; 0 selects the default. */
struct lsm_sizes lsm_sizes_for(size_t file_size);

/* How many files' worth a long step writes. Its progress is divided by this, because writes are
 * paced by a progress that ends near the size of one file. */
enum { LONG_STEP_FILES = 4 };

struct merge_step {
    /* Set by the caller: */
    const char *directory;
    struct file_reader *reader;
    struct lsm_sizes sizes;
    struct layout *layout; /* the private copy */
    uint64_t floor; /* versions and changes that end at or before this revision are dropped */
    enum merge_mode mode;
    size_t open_files_max;      /* of the state's readers */
    uint64_t scratch;           /* bytes of disk that a merge may use */
    uint64_t held_by_views;     /* bytes of replaced files that cannot be unlinked yet */
    bool merges_all;            /* merge all runs to drop tombstones; merge_keys() clears it */
    _Atomic uint64_t *progress; /* grows by the weight of each row written; may be NULL */

    bool is_long;       /* its progress counts LONG_STEP_FILES times more slowly */
    bool changed;       /* the step has changed the layout */
    bool lacks_scratch; /* a merge is due, but was not started */
    struct file_list created;
    struct file_writer writer;
    struct buffer buffer; /* belongs to the file being written */
};

/* Ends the step. Unless `keep` is set, removes the created files from the disk. Does not free the
 * layout. */
void step_end(struct merge_step *step, bool keep);
/* Removes files from the disk and empties the list. A file that cannot be removed is left for the
 * next start. */
void step_unlink(const char *directory, struct file_list *files);

/* One file is written at a time. Key and history files are written row by row. */
void step_begin_file(struct merge_step *step, enum file_kind kind);
[[nodiscard]] int step_add_current(struct merge_step *step, const struct row *row);
[[nodiscard]] int step_add_history(struct merge_step *step, const struct row *row);
/* Finishes the file that is being written. Unless the file is empty, inserts it at `index` into
 * `list`, which belongs to the layout. */
[[nodiscard]] int step_finish_file(struct merge_step *step, struct file_list *list, size_t index);

/* Writes a whole value file, and inserts it into the layout's value files at `index`. Does nothing
 * if `rows` is empty. `rows` is an array of struct row, and is reordered. If a row lacks its value,
 * the value is read from the layout. */
[[nodiscard]] int step_write_values(struct merge_step *step, struct buffer *rows, size_t index);

/* Adds to the step's progress, for work other than adding a row. */
void step_count_progress(struct merge_step *step, uint64_t weight);

/* Call this for a row that is dropped. If the row has a large value, it is counted as garbage. */
void step_release_value(struct merge_step *step, const struct row *row);

/* Whether it is worth rewriting files when `garbage` out of `total` bytes are garbage. */
bool step_wants_to_collect(const struct merge_step *step, uint64_t garbage, uint64_t total);
/* Whether there is space for a file of that weight. Sets lacks_scratch if not. */
bool step_has_scratch(struct merge_step *step, uint64_t weight);
/* Whether to merge `count` runs or files, given the weights of the oldest and of the others. */
bool is_full_tier(size_t count, uint64_t oldest, uint64_t others);
/* Returns how many small files at the end of the list to merge into one, or 0 if there are too few
 * of them. */
size_t step_count_small_files(struct merge_step *step, const struct file_list *list);
