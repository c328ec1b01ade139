/*
 * checksum: a faster form of the function by which Berkeley DB sums up its pages and log records.
 *
 * The library takes one byte after the other, which is most of what it costs to read or write a
 * page, and has no hook for this. A program that defines the function takes the place of the
 * library's, by the rules of dynamic linking. Both give the same sums, so where the library keeps
 * to its own only time is lost.
 */
#pragma once

#include <stdint.h>

/* The sum of all bytes, each times 33 to the power of the number of bytes behind it. */
uint32_t store_checksum(void *tree, const void *data, uint32_t size) __asm__("__ham_func4");
