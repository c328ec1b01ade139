/* The files of a directory as keys, for push. */
#pragma once

#include "base/sorter.h"
#include "raftkvctl/bulk/exclusions.h"
#include "raftkvctl/compare/file_modes.h"

/* A zeroed struct holds no keys. */
struct directory_keys {
    struct sorter *sorted;
    uint64_t count;
    struct exclusions exclusions;
    struct file_modes modes;
    /* A copy of push's arguments, rewritten for the code that push shares with revert. It has the
     * pushed prefix as --prefix=, and its --exclude= patterns match whole keys, not file paths. */
    struct arguments selection;
};

/* Reads the files of the directory to push, which is the command's first argument, into `keys`.
 * `prefix` is borrowed. Returns 0, or nonzero with a failure that names the file. */
[[nodiscard]] int directory_keys_read(struct directory_keys *keys,
                                      const struct arguments *arguments, const char *prefix,
                                      struct failure *failure);
void directory_keys_deinit(struct directory_keys *keys);
