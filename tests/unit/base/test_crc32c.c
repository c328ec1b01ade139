/* Compares crc32c() with the definition of the checksum. It needs only the C library, so that it
 * can be built for other processors too. */
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"

enum { LENGTH_MAX = 1300, ALIGNMENT = 8 };

static uint32_t add_bit_by_bit(uint32_t crc, uint8_t byte) {
    crc = ~crc ^ byte;
    for (int bit = 0; bit < 8; bit++)
        crc = crc & 1 ? 0x82f63b78U ^ (crc >> 1) : crc >> 1;
    return ~crc;
}

static void expect_sum(const uint8_t *data, size_t size, uint32_t expected) {
    size_t part = size / 3;

    if (crc32c(0, data, size) == expected &&
        crc32c(crc32c(0, data, part), data + part, size - part) == expected)
        return;
    fprintf(stderr, "The checksum of %zu bytes at %p is wrong.\n", size, (const void *)data);
    exit(EXIT_FAILURE);
}

int main(void) {
    static uint8_t data[LENGTH_MAX + ALIGNMENT];

    expect_sum(data, 32, 0x8a9136aa); /* RFC 3720, appendix B.4 */
    for (uint32_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i * i * 2654435761U >> 24);
    for (const uint8_t *start = data; start < data + ALIGNMENT; start++) {
        uint32_t expected = 0;

        for (size_t size = 0; size < LENGTH_MAX; size++) {
            expect_sum(start, size, expected);
            expected = add_bit_by_bit(expected, start[size]);
        }
    }
    return EXIT_SUCCESS;
}
