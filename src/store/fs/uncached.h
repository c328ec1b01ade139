/* uncached: reads from the disk, bypassing the kernel's page cache. */
#pragma once

#include "base/memory.h"

/* Reads `size` bytes at `offset` into *ret, replacing its content. At the end of the file, it gets
 * fewer. Leaves the page cache as it is, if the file system allows that. Returns 0 or a negative
 * errno. */
[[nodiscard]] int store_read_uncached(const char *path, uint64_t offset, size_t size,
                                      struct buffer *ret);
/* Makes the next ordinary read of a file go to the disk. */
void store_drop_cache(const char *path);
