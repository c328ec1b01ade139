/*
 * Converts the directory `member` that "etcdutl snapshot restore" has written into the node's data
 * directory. The result is the same as that of "raftkv-etcd snapshot restore". `member` may be the
 * only copy of the data, so these steps lose nothing if they are interrupted:
 *
 * 1. The data is converted into member/raftkv, and synced. An interrupted start does that again.
 * 2. `member` is renamed. From here on, a start only repeats the remaining steps.
 * 3. The converted directory is moved into its place.
 * 4. The renamed `member` is removed.
 */
#pragma once

#include "etcd_command/translation.h"

struct restored_member {
    bool is_found;
    struct translation translation; /* of the options that the restore was given */
    int lock;                       /* of --data-dir, against a second start */
    int database;                   /* locked, so that etcd cannot start on it */
};

#define RESTORED_MEMBER_NULL ((struct restored_member){.lock = -1, .database = -1})

void restored_member_deinit(struct restored_member *restored);

/* Keeps other starts from converting, and completes a conversion that has passed step 2. */
[[nodiscard]] int restored_member_resume(struct restored_member *restored,
                                         const struct settings *settings, struct failure *failure);
/* Sets restored->is_found if --data-dir has a restored `member` on which etcd has not run. Refuses
 * one that cannot be converted, or that is next to a node's data. Changes nothing. */
[[nodiscard]] int restored_member_find(struct restored_member *restored,
                                       const struct settings *settings, struct failure *failure);
/* Converts the `member` that was found, and logs the result. */
[[nodiscard]] int restored_member_convert(const struct restored_member *restored,
                                          const struct settings *settings, struct failure *failure);
