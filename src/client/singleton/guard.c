/* The guard stops the unit at the published deadlines. It has no state of its own, so systemd may
 * restart it at any time, and it uses neither the network nor the configuration. */
#include <poll.h>

#include "base/cleanup.h"
#include "client/singleton/fence.h"
#include "client/singleton/heartbeat.h"
#include "client/singleton/prepare.h"
#include "client/singleton/singleton.h"
#include "client/transport/follow.h"
#include "library/internal.h"

enum {
    HEAD_START_MS = 50
}; /* for the supervisor, so that the two do not kill at the same moment */

struct guard {
    struct manager manager;
    struct fence fence;
};

/* Returns when to look again, or LOOP_NEVER if the unit does not run under a lease. */
static uint64_t enforce(struct guard *guard) {
    const char *unit = guard->manager.units[0].name;
    struct deadlines deadlines = {0};
    bool has_lease = deadlines_load(unit, &deadlines);
    bool is_valid = has_lease && loop_now() < deadlines.stop_at + HEAD_START_MS;

    if (!has_lease || is_valid || fence_is_done(&guard->manager)) {
        guard->fence = (struct fence){0};
        return is_valid ? deadlines.stop_at + HEAD_START_MS : LOOP_NEVER;
    }
    /* A stop makes systemd send signals, which must not cause another stop. */
    if (fence_has_nothing_to_stop(&guard->manager))
        return loop_now() + MANAGER_TICK_MS;
    deadlines.kill_at += HEAD_START_MS;
    return fence_step(&guard->fence, &guard->manager, deadlines);
}

int run_singleton_guard(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_close_ int signals = follow_catch_signals(NULL);
    struct pollfd ending = {.fd = signals, .events = POLLIN};
    struct heartbeat heartbeat = {.is_ready = true};
    struct guard guard = {0};
    int status = prepare_manager(invocation, &guard.manager);

    (void)arguments;
    if (status != 0)
        return status;
    for (;;) {
        uint64_t next = enforce(&guard);
        bool is_ending = poll(&ending, 1, 0) > 0;

        if (is_ending && next == LOOP_NEVER)
            break;
        heartbeat_send(&heartbeat, is_ending);
        manager_wait(&guard.manager, is_ending ? -1 : signals, -1, next);
    }
    manager_deinit(&guard.manager);
    return 0;
}
