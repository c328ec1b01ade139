#include "base/crc32c.h"

#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <sys/auxv.h>

#include "base/check.h"

static uint32_t table[8][256];
static pthread_once_t once = PTHREAD_ONCE_INIT;
static _Atomic bool have_instruction; /* set once the tables are complete */

#if defined(__x86_64__)
#define INSTRUCTION_TARGET "sse4.2"
#define cpu_has_instruction() __builtin_cpu_supports("sse4.2")
#define add_word __builtin_ia32_crc32di
#define add_byte __builtin_ia32_crc32qi
#elif defined(__AARCH64EL__)
/* The instruction is optional in ARMv8.0. Before clang 16, arm_acle.h declares it only if the whole
 * file may use it. */
#define cpu_has_instruction() ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0)
#if defined(__clang__)
#define INSTRUCTION_TARGET "crc"
#define add_word __builtin_arm_crc32cd
#define add_byte __builtin_arm_crc32cb
#else
#include <arm_acle.h>
#define INSTRUCTION_TARGET "+crc"
#define add_word __crc32cd
#define add_byte __crc32cb
#endif
#endif

#if defined(INSTRUCTION_TARGET)
/* The instruction takes three cycles, but one can start in each. So three stripes are summed side
 * by side, and combined with this table of what a stripe of zeros does to each byte of a sum. */
#define STRIPE ((size_t)128)
static uint32_t after_stripe[4][256];

static void make_stripe_table(void) {
    for (uint32_t k = 0; k < 4; k++)
        for (uint32_t n = 1; n < 256; n++) {
            uint32_t lowest = n & -n, crc = n << 8 * k;

            for (size_t i = 0; n == lowest && i < STRIPE; i++)
                crc = table[0][crc & 0xff] ^ (crc >> 8);
            after_stripe[k][n] =
                n == lowest ? crc : after_stripe[k][lowest] ^ after_stripe[k][n - lowest];
        }
}

static uint32_t skip_stripe(uint64_t crc) {
    return after_stripe[0][crc & 0xff] ^ after_stripe[1][crc >> 8 & 0xff] ^
           after_stripe[2][crc >> 16 & 0xff] ^ after_stripe[3][crc >> 24 & 0xff];
}
#endif

static void make_table(void) {
    for (uint32_t n = 0; n < 256; n++) {
        uint32_t crc = n;

        for (int k = 0; k < 8; k++)
            crc = crc & 1 ? 0x82f63b78u ^ (crc >> 1) : crc >> 1;
        table[0][n] = crc;
    }
    for (uint32_t n = 0; n < 256; n++)
        for (int k = 1; k < 8; k++)
            table[k][n] = table[0][table[k - 1][n] & 0xff] ^ (table[k - 1][n] >> 8);
#if defined(INSTRUCTION_TARGET)
    make_stripe_table();
    have_instruction = cpu_has_instruction();
#endif
}

#if defined(INSTRUCTION_TARGET)
__attribute__((target(INSTRUCTION_TARGET))) static uint32_t
with_instruction(uint32_t crc, const uint8_t *p, size_t size) {
    typedef uint64_t word __attribute__((aligned(1), may_alias));
    uint64_t wide = crc;

    for (; size >= 3 * STRIPE; p += 3 * STRIPE, size -= 3 * STRIPE) {
        uint64_t second = 0, third = 0;

#pragma GCC unroll 16
        for (size_t i = 0; i < STRIPE; i += 8) {
            wide = add_word(wide, *(const word *)(p + i));
            second = add_word(second, *(const word *)(p + STRIPE + i));
            third = add_word(third, *(const word *)(p + 2 * STRIPE + i));
        }
        wide = skip_stripe(skip_stripe(wide) ^ second) ^ third;
    }
    for (; size >= 8; p += 8, size -= 8)
        wide = add_word(wide, *(const word *)p);
    crc = (uint32_t)wide;
    for (; size; p++, size--)
        crc = add_byte(crc, *p);
    return crc;
}
#endif

/* Eight bytes at a time from eight tables ("slicing by 8"). */
static uint32_t with_table(uint32_t crc, const uint8_t *p, size_t size) {
    for (; size >= 8; p += 8, size -= 8) {
        uint32_t low = crc ^ ((uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 |
                              (uint32_t)p[3] << 24);

        crc = table[7][low & 0xff] ^ table[6][low >> 8 & 0xff] ^ table[5][low >> 16 & 0xff] ^
              table[4][low >> 24] ^ table[3][p[4]] ^ table[2][p[5]] ^ table[1][p[6]] ^
              table[0][p[7]];
    }
    for (; size; p++, size--)
        crc = table[0][(crc ^ *p) & 0xff] ^ (crc >> 8);
    return crc;
}

uint32_t crc32c(uint32_t crc, const void *data, size_t size) {
    if (!have_instruction)
        check(pthread_once(&once, make_table) == 0);
#if defined(INSTRUCTION_TARGET)
    if (have_instruction)
        return ~with_instruction(~crc, data, size);
#endif
    return ~with_table(~crc, data, size);
}
