/* writer: writes one sorted file. Functions return 0 or a negative errno. */
#pragma once

#include "store/lsm/file/pages.h"

struct file_writer {
    struct pages *pages;
    struct file *file; /* created on disk with the first row */
    struct page_format format;
    size_t usual_page_size;
    uint64_t offset; /* bytes of content written */
    struct block_builder data, index, root;
    struct buffer hashes; /* for the filter */
};

void file_writer_init(struct file_writer *writer, struct pages *pages, enum file_kind kind,
                      uint64_t number, struct page_format format);
/* Shrinks the file's pages to suit payloads of about `payload_size` bytes, so that reading one
 * payload reads little else. Call it before adding the first row. */
void file_writer_fit_pages(struct file_writer *writer, size_t payload_size);
/* Removes the file unless it was finished. Does nothing for a zero-initialized writer. */
void file_writer_deinit(struct file_writer *writer);

/* Keys must ascend. The payload is `header` followed by `value`. */
[[nodiscard]] int file_writer_add(struct file_writer *writer, const struct row_key *key,
                                  struct bytes header, struct bytes value);
[[nodiscard]] int file_writer_add_row(struct file_writer *writer, const struct row *row);
/* Makes the content durable. The file must have a row. */
[[nodiscard]] int file_writer_finish(struct file_writer *writer);
