/* The file `founding` in the data directory holds a node's struct formation. These functions may
 * run on any lane. */
#pragma once

#include "cluster/host.h"

#define FORMATION_FILE "founding"

/* Returns -ENOENT if the file does not exist, -EBADMSG if it is damaged, or another negative
 * errno. */
[[nodiscard]] int formation_file_read(const char *directory, struct formation *ret);
/* Writes the file durably. Returns 0 or a negative errno. */
[[nodiscard]] int formation_file_write(const char *directory, const struct formation *formation);
