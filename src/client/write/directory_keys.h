/* The files of a directory as keys, for push. */
#pragma once

#include "base/sorter.h"
#include "client/write/exclusions.h"

/* Zeroed, it is empty. */
struct directory_keys {
    struct sorter *sorted;
    uint64_t count;
    struct exclusions exclusions;
    struct buffer
        private_keys; /* the keys of the files that were called private, each with a NUL */
    /* The command line, with the keys selected as for revert: by --prefix, and by --exclude
     * patterns that match whole keys. */
    struct arguments selection;
};

/* Reads the directory that the first argument names, and warns of files that may surprise. `prefix`
 * is borrowed. Returns 0, or another value with a failure that names the file. */
int directory_keys_read(struct directory_keys *keys, const struct arguments *arguments,
                        const char *prefix, struct failure *failure);
/* Whether directory_keys_read() has warned that the file of this key is private. */
bool directory_keys_is_private(const struct directory_keys *keys, struct bytes key);
void directory_keys_deinit(struct directory_keys *keys);
