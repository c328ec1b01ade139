/* Writes the pulled keys, which a raftkv_mirror holds in memory, as files. Functions that return an
 * int return 0, or nonzero with `failure` set. */
#pragma once

#include "base/error.h"
#include "library/raftkv.h"

struct key_files {
    const struct raftkv_mirror *mirror;
    const char *prefix;
    const char *work_path; /* the directory in which pull keeps its state */
};

/* Checks that the keys can be installed as files. Returns:
 * - ERROR_NOT_FOUND if there is no key, or if all pushed keys have been deleted and only keys with
 *   a lease are left;
 * - ERROR_INVALID_ARGUMENT if a key is not a valid path, or if a push or revert is unfinished. */
[[nodiscard]] int key_files_check(struct key_files keys, struct failure *failure);
/* Whether at least one key is a pushed file, that is, a key without a lease. */
bool key_files_are_pushed(struct key_files keys);
/* Records on disk that the prefix has had pushed keys, that is, keys without a lease. From then on,
 * key_files_check() fails if only keys with a lease are left. */
[[nodiscard]] int key_files_note_pushed(struct key_files keys, struct failure *failure);
/* Writes the keys as files into the empty `directory`, readable only by their owner. The keys must
 * have passed key_files_check(). `top` is the directory's name for messages. */
[[nodiscard]] int key_files_write(struct key_files keys, int directory, const char *top,
                                  struct failure *failure);
