#include "store/lsm/file/page_format.h"

#include <endian.h>

#include "base/crc32c.h"
#include "store/fs/checksum.h"

/* Offsets in Berkeley DB's pages, which are in the machine's byte order. */
enum { HEADER_PAGE_SIZE_AT = 20, HEADER_FLAGS_AT = 26, HEADER_CHECKSUM_AT = 492 };
enum { PAGE_LSN_OFFSET_AT = 4, PAGE_NUMBER_AT = 8, PAGE_TYPE_AT = 25, PAGE_HEADER_SIZE = 28 };

enum { FLAG_CHECKSUM = 1, LSN_NOT_LOGGED = 1, TYPE_QUEUE_DATA = 11, RECORD_VALID_AND_SET = 3 };

uint32_t page_checksum(const struct file *file, uint32_t number, struct bytes content) {
    return htole32(crc32c(file->tag + number, content.data, content.size));
}

bool page_content_is_intact(const struct file *file, uint32_t number, struct bytes content) {
    uint32_t checksum = page_checksum(file, number, content);

    return memcmp(content.data + content.size, &checksum, PAGE_CHECKSUM_SIZE) == 0;
}

/* Returns the stored checksum and zeroes it, because a checksum is computed with its own field set
 * to zero. */
static uint32_t take_checksum(uint8_t *at) {
    uint32_t stored;

    memcpy(&stored, at, sizeof stored);
    memset(at, 0, sizeof stored);
    return stored;
}

static uint32_t header_checksum(const struct file *file, const uint8_t *header) {
    return page_checksum(file, 0, (struct bytes){header, PAGE_SIZE_MIN});
}

void page_seal_header(const struct file *file, uint8_t *header) {
    uint32_t checksum = header_checksum(file, header);

    memcpy(header + HEADER_CHECKSUM_AT, &checksum, sizeof checksum);
}

bool page_format_from_header(const struct file *file, uint8_t *header, struct page_format *ret) {
    bool library_checksum = header[HEADER_FLAGS_AT] & FLAG_CHECKSUM;
    uint32_t stored = take_checksum(header + HEADER_CHECKSUM_AT), size;
    uint32_t expected = library_checksum ? store_checksum(NULL, header, PAGE_SIZE_MIN)
                                         : header_checksum(file, header);

    memcpy(&size, header + HEADER_PAGE_SIZE_AT, sizeof size);
    if (stored != expected || size < PAGE_SIZE_MIN || size > PAGE_SIZE_MAX)
        return false;
    *ret = (struct page_format){size, library_checksum};
    return true;
}

static bool has_library_checksum(uint8_t *page, size_t page_size) {
    uint32_t stored = take_checksum(page + PAGE_HEADER_SIZE);

    return stored == store_checksum(NULL, page, (uint32_t)page_size);
}

/* In a file without Berkeley DB's checksum, the headers of a page and of its record depend only on
 * the page's number. */
static bool has_expected_headers(const uint8_t *page, uint32_t number) {
    uint8_t expected[] = {[PAGE_TYPE_AT] = TYPE_QUEUE_DATA,
                          [PAGE_HEADER_SIZE] = RECORD_VALID_AND_SET};

    memcpy(expected + PAGE_LSN_OFFSET_AT, &(uint32_t){LSN_NOT_LOGGED}, sizeof(uint32_t));
    memcpy(expected + PAGE_NUMBER_AT, &number, sizeof number);
    return memcmp(page, expected, sizeof expected) == 0;
}

bool page_is_intact(const struct file *file, uint32_t number, uint8_t *page,
                    struct page_format format) {
    const struct bytes content = {page + page_content_offset(format), page_content_size(format)};
    bool has_headers = format.library_checksum ? has_library_checksum(page, format.page_size)
                                               : has_expected_headers(page, number);

    return has_headers && page_content_is_intact(file, number, content);
}
