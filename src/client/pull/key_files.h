/* Turns the keys of a mirror into files. Functions that return an int return 0, or another value
 * with the failure. */
#pragma once

#include "base/error.h"
#include "library/raftkv.h"

struct key_files {
    const struct raftkv_mirror *mirror;
    const char *prefix;
    const char *work_path; /* of the target */
};

/* ERROR_NOT_FOUND: there is no key, or all pushed ones are gone. ERROR_INVALID_ARGUMENT: some
 * cannot be files, or a push is not finished. */
int key_files_check(struct key_files keys, struct failure *failure);
/* Whether any key has no lease. */
bool key_files_are_pushed(struct key_files keys);
/* From now on, key_files_check() requires such a key. */
int key_files_note_pushed(struct key_files keys, struct failure *failure);
/* Writes checked keys into an empty directory, as private files. `top` names it in messages. */
int key_files_write(struct key_files keys, int directory, const char *top, struct failure *failure);
