/*
 * file: an immutable sorted file, as the manifest describes it. Its content is data blocks, index
 * blocks, a root block and a Bloom filter, in the records of a Berkeley DB database (pages.h).
 * This folder reads and writes single files; it does not know how they form a state.
 */
#pragma once

#include <stdatomic.h>

#include "store/lsm/file/block.h"

enum file_kind { FILE_KEYS, FILE_HISTORY, FILE_VALUES, FILE_KINDS };

struct file {
    atomic_uint references;
    enum file_kind kind;
    uint64_t number;
    uint32_t tag;  /* random; seeds the checksums, so that pages of another file fail them */
    uint64_t size; /* on disk */
    struct block_address root;
    uint64_t filter_offset, filter_lines;
    uint64_t rows, weight;
    struct saved_key first, last; /* after a restart, possibly only bounds; see manifest.c */

    /* Of a history file: */
    uint64_t first_end, last_end; /* the range of row_end() */
    uint64_t first_modify;        /* no version is visible before this revision */
    uint64_t version_bytes;
    uint64_t large_values; /* the number of versions that refer to a large value */

    /* Of a value file: */
    uint64_t first_id, last_id;
    bool by_key;         /* the values are ordered by key; otherwise by id alone */
    uint8_t *dead_marks; /* see file_mark_dead(); only flushes and merges use it */

    atomic_bool damaged; /* a read has failed, so merges avoid it */
};

struct file *file_new(enum file_kind kind);
struct file *file_ref(struct file *file);
/* Frees only memory. Takes NULL; returns NULL. */
struct file *file_unref(struct file *file);

/* Remembers in memory that a value is dead, which saves garbage collection a lookup. A value
 * without a mark may be dead too. */
void file_mark_dead(struct file *file, uint64_t id);
bool file_is_marked_dead(const struct file *file, uint64_t id);

/* Returns the error for a failed read of this file: -ENODATA for a history file, because a node can
 * run without it, and -EIO for other files. */
[[nodiscard]] int file_read_error(const struct file *file);

/* Returns the file's path, which the caller frees. */
char *file_path(const struct file *file, const char *directory);
/* Parses the name of a sorted file. Returns false for any other name. */
bool file_parse_name(const char *name, uint64_t *ret_number);

/* Holds a reference to each file. Zero-initialized is empty. */
struct file_list {
    struct file_entry {
        struct file *file;
        uint64_t dead;  /* of a value file: the weight of values that no row refers to */
        bool uncounted; /* `dead` may be too low: old versions were dropped without being read */
    } *items;
    size_t count, capacity;
};

void file_list_insert(struct file_list *list, size_t index, struct file *file);
void file_list_append(struct file_list *list, struct file *file);
void file_list_append_all(struct file_list *list, const struct file_list *from);
void file_list_remove(struct file_list *list, size_t index);
struct file_list file_list_copy(const struct file_list *list);
/* Forgets the marks of file_mark_dead(). Required after a failed step, because the values that it
 * has marked are still in use. */
void file_list_clear_marks(const struct file_list *list);
void file_list_deinit(struct file_list *list);
/* Returns the index of the first file that ends at or after `key`, or list->count if there is none.
 * The list must be in key order. */
size_t file_list_search(const struct file_list *list, const struct row_key *key);
size_t file_list_count_damaged(const struct file_list *list);

struct file_totals {
    uint64_t files, size, rows, weight, dead;
};
void file_list_add_totals(const struct file_list *list, struct file_totals *totals);
