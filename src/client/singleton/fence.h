/* fence: stops a unit by its deadlines. The supervisor and the guard may do so at the same time. */
#pragma once

#include <sys/types.h>

#include "client/singleton/manager.h"
#include "client/singleton/run_files.h"

/* Zero it for each stop. Times are as loop_now(), and 0 until the event. */
struct fence {
    uint64_t began_at, requested_at, kill_again_at, recheck_at;
    bool is_urgent;  /* the last request was */
    uint64_t losses; /* the manager's, at that request */

    bool is_overdue, has_killed;
    pid_t spared;
    uint64_t spared_until;
};

/* Whether systemd's current answer is that the units have ended, and they have no processes. */
bool fence_is_done(const struct manager *manager);
/*
 * Call it until fence_is_done(), at the latest at the time that it returns. Before `stop_at` this
 * is an ordinary stop, from then on it does not wait for other units, and from `kill_at` it kills.
 * It leaves the manager with INTEREST_RESULTS.
 */
uint64_t fence_step(struct fence *fence, struct manager *manager, struct deadlines deadlines);
