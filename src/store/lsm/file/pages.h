/*
 * pages: stores the content of files in Berkeley DB. Each file is a queue database with one record
 * per page, written once and without transactions. Unlike a B-tree, a queue fills every page
 * whatever the size of the values, finds a record without reading other pages, and needs no
 * library call for each row.
 *
 * Each `struct pages` has a private environment. The lanes that only read share one environment, in
 * which no file is written, so they never have to write out a dirty page. Functions return 0 or a
 * negative errno; a failed read returns file_read_error(), or the error of the file that is being
 * written.
 */
#pragma once

#include <pthread.h>

#include "store/lsm/file/raw_pages.h"

/* The description of the last failure, shared by the lanes. */
struct file_error {
    pthread_mutex_t lock;
    char message[256];
    _Atomic uint64_t damaged_file; /* the number of the last damaged file found; 0: none */
    /* Why damaged_file failed: a negative errno, or -EBADMSG for wrong contents. */
    atomic_int cause;
    atomic_bool has_passed; /* the failed files are known to be intact; see state_forget_damage() */
};

struct pages;

struct pages *pages_new(const char *directory, size_t open_files_max, struct file_error *error);
/* Takes NULL; returns NULL. */
struct pages *pages_free(struct pages *pages);

/* Lets several lanes call pages_read(), pages_close() and pages_damaged(). Only one lane at a time
 * is inside Berkeley DB, but several can wait for the disk at once. No file may be written through
 * `pages`. */
void pages_share(struct pages *pages);
/* From now on reads go through `raw`, which is borrowed. */
void pages_use_raw(struct pages *pages, struct raw_pages *raw);

/* Marks a file as damaged, records why, and returns file_read_error(). */
[[nodiscard]] int pages_damaged(struct pages *pages, const struct file *file, const char *reason);
/* Handles a failed read. `result` comes from Berkeley DB: an errno, or one of the library's
 * negative codes. */
[[nodiscard]] int pages_read_failed(struct pages *pages, const struct file *file, int result);

/* Checks that the file exists, and that its size is file->size. */
[[nodiscard]] int pages_check_size(struct pages *pages, const struct file *file);
/* Reads a part of a file's content. After pages_share(), returns -EAGAIN if the read would have to
 * wait and `may_wait` is false. */
[[nodiscard]] int pages_read(struct pages *pages, const struct file *file, uint64_t offset,
                             uint8_t *data, size_t size, bool may_wait);
/* Closes the file if it is open for reading. */
void pages_close(struct pages *pages, const struct file *file);
/* Closes all files and the environment; the next use opens them again. Must be called between
 * writing a file and removing it, because Berkeley DB reopens a written file by name when it evicts
 * the file's last page. */
void pages_close_all(struct pages *pages);

/* Starts to write a file. End with a successful pages_finish() or with pages_discard(). Only one
 * file is written at a time. Pages go to the disk in batches, whose size in bytes depends on
 * `usual_page_size`, even if this file has smaller pages. */
[[nodiscard]] int pages_create(struct pages *pages, struct file *file, struct page_format format,
                               size_t usual_page_size);
[[nodiscard]] int pages_append(struct pages *pages, struct bytes data);
/* Makes the file's content durable, but not its directory entry. Sets file->size. */
[[nodiscard]] int pages_finish(struct pages *pages);
/* Removes the file being written, if there is one. */
void pages_discard(struct pages *pages);
