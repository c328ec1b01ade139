/*
 * holder: waits for a lock of libraftkv and holds it while a command runs. This happens in the
 * supervisor of a job (client/job/job.h), so the lease is also renewed after Ctrl-Z.
 *
 * Times count from when the last successful renewal was sent, in sixths of the TTL: after 2 the
 * lease is renewed, after 4 the command gets SIGTERM, and after 5 SIGKILL.
 */
#pragma once

#include "client/core/invocation.h"

enum {
    EXIT_STATUS_LOST = 4,
    EXIT_STATUS_WAITED = 5, /* the lock was not free: --timeout=, --nonblock */
};

struct claim {
    const char *folder; /* "locks" or "elections" */
    const char *name;
    const char *value; /* of the key */
    char **words; /* the command; NULL: print the token and hold the lock until a signal arrives */
};

/* Returns the exit status. */
int holder_run(struct invocation *invocation, struct claim claim);
