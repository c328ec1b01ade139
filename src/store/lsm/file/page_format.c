#include "store/lsm/file/page_format.h"

#include <endian.h>

#include "base/crc32c.h"
#include "store/fs/checksum.h"

/* Offsets in Berkeley DB's pages, which are in the machine's byte order. */
enum { HEADER_PAGE_SIZE_AT = 20, HEADER_CHECKSUM_AT = 492, LIBRARY_CHECKSUM_AT = 28 };

uint32_t page_checksum(const struct file *file, uint32_t number, struct bytes content) {
    return htole32(crc32c(file->tag + number, content.data, content.size));
}

bool page_content_is_intact(const struct file *file, uint32_t number, struct bytes content) {
    uint32_t checksum = page_checksum(file, number, content);

    return memcmp(content.data + content.size, &checksum, PAGE_CHECKSUM_SIZE) == 0;
}

static bool has_library_checksum(uint8_t *data, size_t size, size_t checksum_at) {
    uint32_t stored;

    memcpy(&stored, data + checksum_at, sizeof stored);
    memset(data + checksum_at, 0, sizeof stored);
    return stored == store_checksum(NULL, data, (uint32_t)size);
}

size_t page_size_from_header(uint8_t *header) {
    uint32_t size;

    memcpy(&size, header + HEADER_PAGE_SIZE_AT, sizeof size);
    if (size < PAGE_SIZE_MIN || size > PAGE_SIZE_MAX ||
        !has_library_checksum(header, PAGE_SIZE_MIN, HEADER_CHECKSUM_AT))
        return 0;
    return size;
}

bool page_is_intact(const struct file *file, uint32_t number, uint8_t *page, size_t page_size) {
    const struct bytes content = {page + PAGE_CONTENT_AT, page_content_size(page_size)};

    return has_library_checksum(page, page_size, LIBRARY_CHECKSUM_AT) &&
           page_content_is_intact(file, number, content);
}
