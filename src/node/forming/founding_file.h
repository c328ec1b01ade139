/* The file `founding` in the data directory holds a node's struct founding. On any lane. */
#pragma once

#include "base/host.h"

#define FOUNDING_FILE "founding"

/* Returns -ENOENT if there is none, -EBADMSG if it is damaged, or another negative errno. */
int founding_file_read(const char *directory, struct founding *ret);
/* Durably. Returns a negative errno. */
int founding_file_write(const char *directory, const struct founding *founding);
