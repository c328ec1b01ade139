/* Gives a new version its permissions, and checks what --prepare= has left in it. */
#pragma once

#include "client/pull/target.h"

/* Starts zeroed. */
struct candidate_permissions {
    struct file_permissions directory, top; /* of the current version, and of the new one */
    struct permission_table given;          /* to each path, before --prepare= */
    mode_t umask;                           /* of --prepare= */
};

/* Call it for the files of the keys, and again after --prepare=. Returns 0, or another value with
 * the failure. */
int candidate_permissions_set(struct candidate_permissions *permissions, struct pull_target *target,
                              int candidate, struct failure *failure);
void candidate_permissions_deinit(struct candidate_permissions *permissions);
