/*
 * checksum: a faster version of Berkeley DB's checksum of pages and log records.
 *
 * The library's function processes one byte at a time, which is most of the cost of reading or
 * writing a page. There is no hook for it, so the program overrides its symbol, __ham_func4.
 * Both functions give the same results, so if the override has no effect, the only loss is speed.
 */
#pragma once

#include <stdint.h>

/* The sum of all bytes, each times 33 to the power of the number of bytes after it. */
uint32_t store_checksum(void *tree, const void *data, uint32_t size);
