#include "store/fs/checksum.h"

#include <endian.h>
#include <string.h>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

typedef uint16_t pairs __attribute__((vector_size(16)));
typedef uint32_t words __attribute__((vector_size(16)));

#define POWER_2 (33U * 33U)
#define POWER_4 (POWER_2 * POWER_2)
#define POWER_16 (POWER_4 * POWER_4 * POWER_4 * POWER_4)

/* The checksums of four groups of four bytes, on a little-endian machine. */
static words sum_words(const uint8_t *data) {
    pairs bytes;
    words sums;

    memcpy(&bytes, data, sizeof bytes);
    sums = (words)((bytes & 0xff) * 33 + (bytes >> 8));
    return (sums & 0xffff) * POWER_2 + (sums >> 16);
}

#if defined(__x86_64__)
enum { WIDE_SIZE = 128 };

#define POWER_32 (POWER_16 * POWER_16)

/* The checksum of count * WIDE_SIZE bytes. */
__attribute__((target("avx2"))) static uint32_t sum_wide(const uint8_t *at, uint32_t count) {
    typedef uint32_t wide_words __attribute__((vector_size(32)));
    const __m256i of_bytes = _mm256_set1_epi16(1 << 8 | 33);
    const __m256i of_pairs = _mm256_set1_epi32(1 << 16 | POWER_2);
    wide_words sums[4] = {0}, all;
    uint32_t sum = 0;

    for (; count > 0; count--)
#pragma GCC unroll 4
        for (int i = 0; i < 4; i++, at += sizeof all) {
            __m256i bytes = _mm256_loadu_si256((const __m256i *)at);

            sums[i] *= POWER_32 * POWER_32 * POWER_32 * POWER_32;
            sums[i] +=
                (wide_words)_mm256_madd_epi16(_mm256_maddubs_epi16(bytes, of_bytes), of_pairs);
        }
    all = ((sums[0] * POWER_32 + sums[1]) * POWER_32 + sums[2]) * POWER_32 + sums[3];
    for (int i = 0; i < 8; i++)
        sum = sum * POWER_4 + all[i];
    return sum;
}
#endif

uint32_t store_checksum(void *, const void *data, uint32_t size) {
    const uint8_t *at = data;
    words even = {0}, odd = {0}; /* two sums, so that their multiplications can overlap */
    uint32_t sum = 0;

#if defined(__x86_64__)
    if (size >= WIDE_SIZE && __builtin_cpu_supports("avx2")) {
        odd[3] = sum_wide(at, size / WIDE_SIZE);
        at += size - size % WIDE_SIZE;
        size %= WIDE_SIZE;
    }
#endif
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

/* The override. raftkv's own callers must use the other name, which makes the linker take this
 * file: the library would satisfy a reference to this one. */
[[gnu::alias("store_checksum")]] typeof(store_checksum) __ham_func4;
