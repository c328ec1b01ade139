/* Temporary files without a name, which disappear when they are closed. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* $TMPDIR, or else /var/tmp, because /tmp may be in memory. */
const char *temporary_directory(void);
/* Returns `directory` if it can take a file of more than `size` bytes. Otherwise returns a stand-in
 * for it, whose files are kept in memory, and may each grow to a quarter of the machine's. */
const char *temporary_directory_or_memory(const char *directory, uint64_t size);

/* On failure, these functions return a negative errno, and set a message that names `directory`. */

/* Creates a temporary file, and returns its descriptor. */
[[nodiscard]] int temporary_open(const char *directory, struct failure *failure);
/* Writes at the file's position. */
[[nodiscard]] int temporary_write(int fd, const char *directory, struct bytes data,
                                  struct failure *failure);
