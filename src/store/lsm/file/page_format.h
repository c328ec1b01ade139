/* page_format: the bytes of a sorted file's pages, for the checks that do without Berkeley DB. */
#pragma once

#include "store/lsm/file/file.h"

enum {
    PAGE_SIZE_MIN = 512,
    PAGE_SIZE_MAX = 8192,
    PAGE_OVERHEAD = 52, /* Berkeley DB's headers of a queue page with a checksum and of a record */
    PAGE_CONTENT_AT = 49,
    PAGE_CHECKSUM_SIZE = 4, /* raftkv's own, after the content */
};

static inline size_t page_content_size(size_t page_size) {
    return page_size - PAGE_OVERHEAD - PAGE_CHECKSUM_SIZE;
}

/* As it is stored. Berkeley DB's own checksum accepts a page from another place or file. */
uint32_t page_checksum(const struct file *file, uint32_t number, struct bytes content);
/* Whether `content` is followed by its checksum. */
bool page_content_is_intact(const struct file *file, uint32_t number, struct bytes content);

/* These two verify Berkeley DB's checksum, and overwrite it. */

/* The page size, from the first PAGE_SIZE_MIN bytes of a file. 0: they are damaged. */
size_t page_size_from_header(uint8_t *header);
/* For all pages but the first. */
bool page_is_intact(const struct file *file, uint32_t number, uint8_t *page, size_t page_size);
