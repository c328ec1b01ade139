/*
 * bounds: shorter keys that can stand for the first and last key of a file. They keep 16 bytes
 * beyond those that tell a key from its neighbours, so they exclude nearly the same keys.
 */
#pragma once

#include "store/lsm/file/file.h"

/* At most the file's first key. `before` is the last key of the previous file of its run, or NULL.
 * The result points into the file. */
struct row_key file_lower_bound(const struct file *file, const struct row_key *before);
/* At least the file's last key, and below `after`: NULL, or a key that no later row of its run
 * precedes. */
void file_upper_bound(const struct file *file, const struct row_key *after, struct saved_key *ret);
