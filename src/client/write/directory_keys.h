/* The files of a directory as keys, for push. */
#pragma once

#include "base/sorter.h"
#include "client/write/exclusions.h"

/* A zeroed struct holds no keys. */
struct directory_keys {
    struct sorter *sorted;
    uint64_t count;
    struct exclusions exclusions;
    struct buffer private_keys; /* the keys of the private files, each terminated by a NUL */
    /* A copy of push's arguments, rewritten for the code that push shares with revert. It has the
     * pushed prefix as --prefix=, and its --exclude= patterns match whole keys, not file paths. */
    struct arguments selection;
};

/* Reads the files of the directory to push, which is the command's first argument, into `keys`.
 * `prefix` is borrowed. Returns 0, or nonzero with a failure that names the file.
 *
 * Warns of executable and private files, because keys do not store modes. Also warns of files that
 * --exclude= was probably meant to match, such as "conf/secret" for --exclude=secret. */
int directory_keys_read(struct directory_keys *keys, const struct arguments *arguments,
                        const char *prefix, struct failure *failure);
/* Whether directory_keys_read() has warned that the file of this key is private. */
bool directory_keys_is_private(const struct directory_keys *keys, struct bytes key);
void directory_keys_deinit(struct directory_keys *keys);
