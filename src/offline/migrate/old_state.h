/*
 * A state of formats 1 to 4: two B-trees in a transactional Berkeley DB environment. It is
 * recovered in a temporary directory, on an overlay and a copy of its transaction log.
 */
#pragma once

#include <db.h>

#include "offline/migrate/overlay.h"
#include "store/state/current.h"
#include "store/state/loader.h"

struct old_state {
    char *path, *scratch; /* of the environment, and of the temporary files */
    bool salvaging;       /* tolerate damage to the files `current` and `flushed` */
    DB_ENV *environment;
    DB *trees[OLD_TREES];
    char message[200]; /* Berkeley DB's first error message */
    struct failure *failure;

    /* Filled by old_records_read_summary(). */
    struct loader_summary summary;
    struct buffer configuration;
    uint64_t keys;
};

/* Opens and recovers the old state in `directory`. *old must be zeroed before the call, and closed
 * even after a failure. If the caller sets old->scratch, nothing is written to `directory`. When
 * this function, or any other that takes an old state, returns a positive error code, *failure has
 * the message. */
[[nodiscard]] int old_state_open(struct old_state *old, const char *directory,
                                 struct failure *failure);
/* Removes the temporary files. */
void old_state_close(struct old_state *old);

/* Reports a damaged file of the environment. Returns ERROR_INTERNAL. */
[[nodiscard]] int old_state_damaged(const struct old_state *old, const char *file,
                                    const char *reason);
/* Converts a result of Berkeley DB to 0 or a negative errno. */
[[nodiscard]] int old_errno(int result);
