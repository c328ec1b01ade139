#include "store/lsm/file/raw_pages.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "store/fs/sync.h"
#include "store/fs/uncached.h"

constexpr uint64_t MEMORY_OFFSET = UINT64_MAX / 4; /* beyond the end of every file */

/* Copies data from the page that holds `offset`, and returns the number of bytes copied. Returns 0
 * if the page is damaged, or if the file has another page format. */
static size_t read_page(int fd, const struct file *file, struct page_format format, uint64_t offset,
                        uint8_t *data, size_t size) {
    uint8_t page[PAGE_SIZE_MAX];
    const struct bytes content = {page + page_content_offset(format), page_content_size(format)};
    uint64_t number = offset / content.size + 1;
    size_t start = offset % content.size, page_size = format.page_size;

    if (store_read_at(fd, page, page_size, (off_t)(number * page_size)) != (ssize_t)page_size ||
        !page_content_is_intact(file, (uint32_t)number, content))
        return 0;
    size = MIN(size, content.size - start);
    memcpy(data, content.data + start, size);
    return size;
}

/* Tries each page format. Only the right one gives a valid checksum. */
static size_t read_any_page(struct raw_pages *raw, int fd, const struct file *file, uint64_t offset,
                            uint8_t *data, size_t size) {
    size_t n = raw->format.page_size > 0 ? read_page(fd, file, raw->format, offset, data, size) : 0;

    for (size_t page_size = PAGE_SIZE_MAX; page_size >= PAGE_SIZE_MIN; page_size /= 2) {
        for (int library_checksum = 0; n == 0 && library_checksum < 2; library_checksum++) {
            const struct page_format format = {page_size, library_checksum};

            n = read_page(fd, file, format, offset, data, size);
            if (n > 0)
                raw->format = format;
        }
    }
    return n;
}

static size_t read_file(struct raw_pages *raw, const char *directory, const struct file *file,
                        uint64_t offset, uint8_t *data, size_t size) {
    _cleanup_free_ char *path = file_path(file, directory);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    size_t done = 0;

    for (size_t n = 1; fd >= 0 && n > 0 && done < size; done += n)
        n = read_any_page(raw, fd, file, offset + done, data + done, size - done);
    return done;
}

size_t raw_pages_read(struct raw_pages *raw, const char *directory, const struct file *file,
                      uint64_t offset, uint8_t *data, size_t size) {
    if (offset < MEMORY_OFFSET)
        return read_file(raw, directory, file, offset, data, size);
    if (offset - MEMORY_OFFSET + size > raw->memory.size)
        return 0;
    memcpy(data, raw->memory.data + (offset - MEMORY_OFFSET), size);
    return size;
}

uint64_t raw_pages_add(struct raw_pages *raw, struct bytes data) {
    buffer_append(&raw->memory, data.data, data.size);
    return MEMORY_OFFSET + raw->memory.size - data.size;
}

void raw_pages_deinit(struct raw_pages *raw) {
    buffer_deinit(&raw->memory);
}

ssize_t raw_pages_check(const char *path, const struct file *file, uint64_t *offset,
                        size_t budget) {
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    int r = store_read_uncached(path, 0, PAGE_SIZE_MIN, &data);
    struct page_format format;
    size_t page_size, size;

    if (r < 0)
        return r;
    if (data.size != PAGE_SIZE_MIN || !page_format_from_header(file, data.data, &format))
        return -EBADMSG;
    page_size = format.page_size;
    *offset = MIN(MAX(*offset / page_size, 1) * page_size, file->size);
    size = MIN(roundup(budget, page_size), file->size - *offset);
    r = store_read_uncached(path, *offset, size, &data);
    if (r < 0)
        return r;
    if (data.size != size || size % page_size != 0)
        return -EBADMSG;
    for (size_t at = 0; at < size; at += page_size, *offset += page_size)
        if (!page_is_intact(file, (uint32_t)(*offset / page_size), data.data + at, format))
            return -EBADMSG;
    return (ssize_t)size;
}
