/*
 * lsm: the log-structured merge tree under the state: tables in memory, sorted files (file/), and
 * the steps that write and merge them (merge/). It starts no threads, has no transactions, and
 * calls only base and store/fs. docs/internals/storage.md explains the design.
 *
 * A layout is the set of files that holds the state as of one applied index. It does not change
 * once readers have it; each flush or merge makes a new one.
 */
#pragma once

#include "base/limits.h"
#include "store/lsm/file/file.h"

/* A state's metadata and totals. */
struct lsm_header {
    uint64_t applied_index, applied_term, installed_index, configuration_index, protocol;
    uint64_t floor, complete_from, history_bytes;
    uint64_t keys, live_bytes;
    uint64_t shared_names; /* the total size of the names of the shared records */
    uint64_t live_weight;  /* the weight of the current rows; the rest of the runs is garbage */
};

/* Adds a current row to the totals, or with sign -1 removes it. */
void lsm_header_count(struct lsm_header *header, const struct row *row, int sign);

/* Key files that do not overlap, in key order. */
struct sorted_run {
    struct file_list files;
    struct saved_key start; /* a merge has consumed the rows before this key */
    uint64_t inputs; /* if not 0: this many of the following runs are being merged into this one */
};

struct layout {
    atomic_uint references;
    struct lsm_header header;
    struct buffer configuration;
    uint64_t next_file_number, next_value_id;
    struct sorted_run *runs; /* current rows; oldest first */
    size_t run_count;
    struct file_list history; /* old versions and changes; oldest first */
    struct file_list values;  /* large values, in the order of their ids */
};

struct layout *layout_new(void);
struct layout *layout_copy(const struct layout *layout);
struct layout *layout_ref(struct layout *layout);
/* Takes NULL; returns NULL. */
struct layout *layout_unref(struct layout *layout);

/* Returns the new, empty run. */
struct sorted_run *layout_insert_run(struct layout *layout, size_t index);
void layout_remove_run(struct layout *layout, size_t index);

/* All files, sorted by number. The caller frees the list. */
struct file_list layout_files(const struct layout *layout);
/* Whether a list from layout_files() has the file with this number. */
bool layout_files_have(const struct file_list *files, uint64_t number);
/* The files of `before` that `after` does not have. The caller frees the list. */
struct file_list layout_dropped_files(const struct layout *before, const struct layout *after);

struct file_totals layout_totals(const struct layout *layout, enum file_kind kind);
