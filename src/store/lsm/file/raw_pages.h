/*
 * raw_pages: reads the content of sorted files without Berkeley DB, which gives up on a file whose
 * first page is damaged. It also serves blocks from memory, in place of lost ones.
 */
#pragma once

#include "store/lsm/file/page_format.h"

/* An offset at which no file can be read. */
constexpr uint64_t RAW_PAGES_NOWHERE = UINT64_MAX / 2;

/* Ready for use when zeroed. */
struct raw_pages {
    struct buffer memory;
    struct page_format format; /* of the last intact page */
};

/* Returns how many bytes it has read; fewer than `size` if a page is damaged or missing. */
size_t raw_pages_read(struct raw_pages *raw, const char *directory, const struct file *file,
                      uint64_t offset, uint8_t *data, size_t size);
/* Keeps a copy of `data` in memory. Returns an offset at which raw_pages_read() finds the copy, for
 * any file. */
uint64_t raw_pages_add(struct raw_pages *raw, struct bytes data);
void raw_pages_deinit(struct raw_pages *raw);

/* Checks every byte of about `budget` bytes of pages on the disk, from *offset on, and advances
 * that. Returns how many bytes it has checked, -EBADMSG for damage, or another negative errno. */
ssize_t raw_pages_check(const char *path, const struct file *file, uint64_t *offset, size_t budget);
