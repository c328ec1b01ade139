/*
 * holder: waits for a lock of libraftkv and holds it while a command runs. This happens in the
 * supervisor of a job (raftkvctl/process/process.h), so the lease is also renewed after Ctrl-Z.
 */
#pragma once

#include "raftkvctl/lock/contender.h"

enum {
    EXIT_STATUS_LOST = 4,
    /* The lock was still taken when --timeout= expired, or at the only attempt with --nonblock. */
    EXIT_STATUS_WAITED = 5,
};

/* Waits for the claimed lock, and holds it while the claim's command runs. Returns raftkvctl's exit
 * status. */
[[nodiscard]] int holder_run(struct invocation *invocation, struct claim claim);
