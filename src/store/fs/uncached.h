/* uncached: reads from the disk, bypassing the kernel's page cache. */
#pragma once

#include "base/memory.h"

/* Replaces the content of *ret with `size` bytes from `offset` on; fewer at the end of the file.
 * Leaves the page cache as it is, if the file system allows that. Negative errno. */
int store_read_uncached(const char *path, uint64_t offset, size_t size, struct buffer *ret);
/* Makes the next ordinary read of a file go to the disk. */
void store_drop_cache(const char *path);
