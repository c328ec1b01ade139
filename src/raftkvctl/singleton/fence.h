/* fence: stops a singleton's unit before the lock's lease expires, by force if necessary. The
 * singleton's two processes, the supervisor and the guard (singleton.h), may both do so at the same
 * time. */
#pragma once

#include <sys/types.h>

#include "raftkvctl/singleton/manager.h"
#include "raftkvctl/singleton/run_files.h"

/* The progress of one stop; zero it before each stop. Times are those of loop_now(), and are 0
 * until their event has happened. */
struct fence {
    uint64_t began_at, requested_at, kill_again_at, recheck_at;
    bool is_urgent; /* the last request told systemd to stop the unit without waiting for others */
    /* The value of manager->losses when systemd was last asked to stop the unit. If the two differ,
     * the connection has failed since then, and the request may be lost. */
    uint64_t losses;

    bool is_overdue, has_killed;
    pid_t spared;
    uint64_t spared_until;
};

/* Returns whether the stop is complete: systemd currently reports that the units have ended, and
 * they have no processes left. */
bool fence_is_done(const struct manager *manager);
/*
 * Does the next step of stopping the singleton's unit, and returns the time by which it must be
 * called again. Repeat the call until fence_is_done(). The stop escalates:
 *
 * - At first, systemd is asked for an ordinary stop.
 * - From deadlines.stop_at, systemd is asked to stop the unit without waiting for other units.
 * - From deadlines.kill_at, the unit's processes are killed.
 *
 * The first call sets manager->interest to INTEREST_RESULTS.
 */
uint64_t fence_step(struct fence *fence, struct manager *manager, struct deadlines deadlines);
