/*
 * activity: whether the unit of a lock's holder is up. It goes to the status and the journal, and
 * for the overview to the value of the lock's key: "HOST PID UNIT", followed by a space and the
 * name of the state unless that is "active".
 */
#pragma once

#include "client/lock/contender.h"
#include "client/singleton/heartbeat.h"
#include "client/singleton/manager.h"

enum activity_state {
    ACTIVITY_ACTIVE,
    ACTIVITY_STARTING,
    ACTIVITY_RESTARTING,
    ACTIVITY_EXITED, /* systemd calls it active, but its daemon is gone */
    ACTIVITY_STOPPING,
};

/* Times are as loop_now(), and 0 until the event. */
struct activity {
    enum activity_state state;
    uint64_t started_at, active_at;

    uint32_t restarts;
    uint64_t stable_at;
    enum { DAEMON_UNKNOWN, DAEMON_NONE, DAEMON_SEEN } daemon;

    int announced; /* the state that the key has, or is about to have; -1: unknown */
    struct raftkv_pending *put;
    uint64_t retry_at;
};

/* Call these when the lock is acquired, and before it is given up. */
void activity_begin(struct activity *activity, struct heartbeat *heartbeat);
void activity_end(struct activity *activity);

/* Derives the state from a current manager whose unit has not ended. */
void activity_observe(struct activity *activity, const struct manager *manager,
                      struct heartbeat *heartbeat);
void activity_set(struct activity *activity, enum activity_state state,
                  struct heartbeat *heartbeat);
/* Updates the lock's key in the background. Call it in each turn of the loop. */
void activity_announce(struct activity *activity, const struct contender *contender);
