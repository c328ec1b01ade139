#include "store/fs/checksum.h"

#include <endian.h>
#include <string.h>

typedef uint16_t pairs __attribute__((vector_size(16)));
typedef uint32_t words __attribute__((vector_size(16)));

#define POWER_2 (33U * 33U)
#define POWER_4 (POWER_2 * POWER_2)
#define POWER_16 (POWER_4 * POWER_4 * POWER_4 * POWER_4)

/* The sums of four times four bytes, on a little-endian machine. */
static words sum_words(const uint8_t *data) {
    pairs bytes;
    words sums;

    memcpy(&bytes, data, sizeof bytes);
    sums = (words)((bytes & 0xff) * 33 + (bytes >> 8));
    return (sums & 0xffff) * POWER_2 + (sums >> 16);
}

uint32_t store_checksum(void *tree, const void *data, uint32_t size) {
    const uint8_t *at = data;
    words even = {0}, odd = {0}; /* two, so that one multiplication need not wait for the other */
    uint32_t sum = 0;

    (void)tree;
    for (; BYTE_ORDER == LITTLE_ENDIAN && size >= 32; size -= 32, at += 32) {
        even = even * (POWER_16 * POWER_16) + sum_words(at);
        odd = odd * (POWER_16 * POWER_16) + sum_words(at + 16);
    }
    odd += even * POWER_16;
    for (int i = 0; i < 4; i++)
        sum = sum * POWER_4 + odd[i];
    for (; size > 0; size--)
        sum = sum * 33 + *at++;
    return sum;
}
