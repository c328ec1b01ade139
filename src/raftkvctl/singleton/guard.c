/*
 * The guard stops the unit at the published deadlines. It has no state of its own, so systemd may
 * restart it at any time, and it uses neither the network nor the configuration.
 *
 * The separate guard process is needed in case the supervisor hangs. The obvious alternative is a
 * systemd watchdog for the supervisor, with an ExecStopPost= that kills the unit. But systemd turns
 * the watchdog off during a stop, and it would run ExecStopPost= in the supervisor's cgroup, which
 * may be frozen.
 */
#include <poll.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "library/internal.h"
#include "raftkvctl/singleton/fence.h"
#include "raftkvctl/singleton/heartbeat.h"
#include "raftkvctl/singleton/prepare.h"
#include "raftkvctl/singleton/singleton.h"
#include "raftkvctl/transport/follow.h"

enum { HEAD_START_MS = 100 };

struct guard {
    struct manager manager;
    struct fence fence;
    uint64_t stop_at; /* the lease's stop deadline at the time when `fence` was started */
};

/* Returns the time at which the guard starts to stop the unit. That is after the supervisor's own
 * deadline, so that only one of the two processes calls systemd. If the supervisor has already
 * begun to stop the unit, the guard waits longer. */
static uint64_t time_to_act(const char *unit, struct deadlines deadlines) {
    uint64_t halfway = deadlines.stop_at + (deadlines.kill_at - deadlines.stop_at) / 2;

    return run_file_exists(unit, "standby") ? halfway
                                            : MIN(halfway, deadlines.stop_at + HEAD_START_MS);
}

/* Stops the unit if its deadline has passed. Returns whether the unit may be running under a lease,
 * and sets *ret_next to the time for the next call. */
static bool enforce(struct guard *guard, uint64_t *ret_next) {
    const char *unit = guard->manager.units[0].name;
    struct deadlines deadlines = {0};
    bool has_lease = deadlines_load(unit, &deadlines);

    if (guard->fence.began_at > 0 && (!has_lease || deadlines.stop_at != guard->stop_at)) {
        guard->fence = (struct fence){0};
        guard->manager.interest = INTEREST_STARTS;
        if (has_lease) /* the unit may have started again */
            manager_ask(&guard->manager, QUERY_ALL);
    }
    guard->stop_at = deadlines.stop_at;
    *ret_next = LOOP_NEVER;
    if (!has_lease || (guard->fence.began_at > 0 && fence_is_done(&guard->manager)))
        return false;
    *ret_next = time_to_act(unit, deadlines);
    if (guard->fence.began_at == 0 && loop_now() < *ret_next)
        return true;
    if (guard->fence.began_at == 0 && !run_file_exists(unit, "standby"))
        log_event(LOG_WARNING, "Stopping %s, because its singleton has not renewed the lease.",
                  unit);
    *ret_next = fence_step(&guard->fence, &guard->manager, deadlines);
    return true;
}

int guard_run(struct invocation *invocation) {
    _cleanup_close_ int signals = follow_catch_signals(NULL);
    struct pollfd ending = {.fd = signals, .events = POLLIN};
    struct heartbeat heartbeat = {.is_ready = true};
    struct guard guard = {0};
    int status = prepare_manager(invocation, &guard.manager);

    if (status != 0)
        return status;
    guard.manager.interest = INTEREST_STARTS;
    for (;;) {
        uint64_t next, next_beat;
        bool is_needed = enforce(&guard, &next), is_ending = poll(&ending, 1, 0) > 0;

        if (is_ending && !is_needed)
            break;
        next_beat = heartbeat_send(&heartbeat, is_ending);
        manager_wait(&guard.manager, is_ending ? -1 : signals, -1, MIN(next, next_beat));
    }
    manager_deinit(&guard.manager);
    return 0;
}
