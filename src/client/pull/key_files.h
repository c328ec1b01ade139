/* Turns the keys of a mirror into files. Both functions return 0, or another value with the
 * failure. */
#pragma once

#include "base/error.h"
#include "library/raftkv.h"

struct key_files {
    const struct raftkv_mirror *mirror;
    const char *prefix;
};

/* ERROR_NOT_FOUND: there is no key. ERROR_INVALID_ARGUMENT: some cannot be files. */
int key_files_check(struct key_files keys, struct failure *failure);
/* Writes checked keys into an empty directory that no other user can reach, with the modes that the
 * umask allows. `top` names it in messages. */
int key_files_write(struct key_files keys, int directory, const char *top, struct failure *failure);
