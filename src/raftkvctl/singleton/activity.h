/* activity: tracks whether the singleton's unit is up while this machine holds the lock. The state
 * is shown in the singleton's status text and in the journal. For the overview of all singletons,
 * it is also written to the lock's key. That key's value is "HOST PID UNIT", followed by a space
 * and the name of the state. The state "active" is left out. A key that was written only once has
 * no state: its singleton is a standby, or has not yet noticed that it has the lock. */
#pragma once

#include "raftkvctl/lock/contender.h"
#include "raftkvctl/singleton/heartbeat.h"
#include "raftkvctl/singleton/manager.h"

enum activity_state {
    ACTIVITY_ACTIVE,
    ACTIVITY_STARTING,
    ACTIVITY_RESTARTING,
    ACTIVITY_EXITED, /* systemd reports the unit as active, but its daemon is gone */
    ACTIVITY_STOPPING,
};

/* The state of the singleton's unit since this machine acquired the lock. Times are those of
 * loop_now(), and are 0 until their event has happened. */
struct activity {
    enum activity_state state;
    uint64_t started_at, active_at;

    uint64_t crashed_at; /* when the current series of crashes began */
    bool keeps_crashing; /* and systemd will never give up, because the unit has no start limit */
    uint32_t restarts;
    uint64_t stable_at;
    enum { DAEMON_UNKNOWN, DAEMON_NONE, DAEMON_SEEN } daemon;

    /* The activity_state that was last written, or is being written, to the lock's key. It is -1 if
     * the key has no state yet, or an unknown one. */
    int announced;
    struct raftkv_pending *put;
    uint64_t retry_at;
};

/* Starts tracking the unit. Call this when the lock has been acquired. */
void activity_begin(struct activity *activity, struct heartbeat *heartbeat);
/* Stops tracking the unit. Call this before giving up the lock. */
void activity_end(struct activity *activity);

/* Updates activity->state from the unit's state in systemd. Call this only while
 * manager_is_current() is true and the unit has not ended. */
void activity_observe(struct activity *activity, const struct manager *manager,
                      struct heartbeat *heartbeat);
void activity_set(struct activity *activity, enum activity_state state,
                  struct heartbeat *heartbeat);
/* Writes a changed state to the lock's key, without waiting for the result. Call this in each
 * iteration of the supervisor's loop. */
void activity_announce(struct activity *activity, const struct contender *contender);
