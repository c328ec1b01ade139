/* page_format: the layout of a sorted file's pages, for the checks that do not use Berkeley DB. */
#pragma once

#include "store/lsm/file/file.h"

enum {
    PAGE_SIZE_MIN = 512, /* also the size of the file's header, the used part of page 0 */
    PAGE_SIZE_MAX = 8192,
    PAGE_CHECKSUM_SIZE = 4, /* raftkv's own, after the content */
};

struct page_format {
    size_t page_size;
    bool library_checksum; /* pages also have Berkeley DB's checksum, as state format 5 requires */
};

/* The content follows Berkeley DB's headers of a queue page and of a record. */
static inline size_t page_content_offset(struct page_format format) {
    return format.library_checksum ? 49 : 29;
}

static inline size_t page_content_size(struct page_format format) {
    size_t padding = format.library_checksum ? 3 : 0;

    return format.page_size - page_content_offset(format) - PAGE_CHECKSUM_SIZE - padding;
}

/* Returns the checksum as it is stored. It depends on the file and the page number, so a misplaced
 * page fails the check. */
uint32_t page_checksum(const struct file *file, uint32_t number, struct bytes content);
/* Whether `content` is followed by its checksum. */
bool page_content_is_intact(const struct file *file, uint32_t number, struct bytes content);

/* Stores raftkv's checksum in the header of a file that has no Berkeley DB checksum. */
void page_seal_header(const struct file *file, uint8_t *header);

/* The next two functions verify every byte, and overwrite the checksum in the header. */

/* Reads the format from the first PAGE_SIZE_MIN bytes of a file. Returns false if they are
 * damaged. */
bool page_format_from_header(const struct file *file, uint8_t *header, struct page_format *ret);
/* Whether a page other than the first is intact. */
bool page_is_intact(const struct file *file, uint32_t number, uint8_t *page,
                    struct page_format format);
