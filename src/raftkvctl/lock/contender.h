/*
 * contender: a place in the queue of a lock, with the lease that it needs. It does not know what
 * the lock protects.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

/* When renewals of its lease fail, a lock's holder gives up its work in these stages. Each value is
 * a deadline in sixths of the lease's TTL, counted from when the last successful renewal was
 * sent. */
enum lease_mark {
    LEASE_LATE = 3, /* after 3/6 of the TTL, the holder starts no new work under the lock */
    LEASE_STOP = 4, /* after 4/6 of the TTL, the holder asks the running work to stop */
    LEASE_KILL = 5,
    LEASE_END = 6,
};

struct claim {
    const char *folder; /* "locks" or "elections" */
    const char *name;
    const char *value; /* the value of this contender's key in the queue */
    /* The command to run under the lock. If it is NULL, raftkvctl prints the fencing token, and
     * holds the lock until a signal arrives. */
    char **words;
};

struct contender {
    /* Set by the caller. */
    struct invocation *invocation;
    struct claim claim;
    /* Keep trying to join the lock's queue even if the cluster is unavailable from the start.
     * Without this flag, the contender waits out an outage only once it has obtained its first
     * lease. */
    bool retries;
    /* Receives the lock's events. After a loss, the library deletes the lock's key as soon as this
     * callback returns, so the protected work must have ended by then. */
    raftkv_lock_callback on_lock;
    void *data;

    struct raftkv_client *client;
    struct raftkv_session *lease; /* NULL: not in the queue */
    struct raftkv_lock *lock;
    bool had_lease;
    uint64_t rejoin_at;
    uint64_t slow_since; /* since when the line has been too slow for the TTL; 0: it is not */
    bool has_warned_of_line;
    /* Why the contender has lost its place in the queue. A new lease clears it. */
    struct failure obstacle;
};

/* Returns "HOST PID WHAT" in a malloc'd string. That text identifies this process in a listing of
 * the lock's queue. */
char *contender_describe(const char *what);

/* Takes the contender's client from the invocation's transport. Returns an exit status. */
[[nodiscard]] int contender_open(struct contender *contender);
/* Handles the events of the contender's client. Call this when the client's descriptor is
 * readable. */
void contender_process(struct contender *contender);

/* Joins the lock's queue, or rejoins it if the contender has lost its place. Call this at least
 * twice a second while waiting for the lock. Returns an exit status. */
[[nodiscard]] int contender_stay_in_queue(struct contender *contender);
/* Gives up the lock, or the place in its queue, without waiting for the cluster's answer. */
void contender_leave(struct contender *contender);
/* Revokes the lease and waits for the answer, so that the lock is free when raftkvctl exits. */
void contender_release(const struct contender *contender);

/* Returns whether the contender holds the lock, with a lease that is fresh enough to start work. */
bool contender_has_acquired(const struct contender *contender);
/* Returns the reason why an acquired lock can no longer be relied on, or NULL if it is still
 * safe. */
const char *contender_find_loss(const struct contender *contender);
/* Returns the time of one of the lease's deadlines, such as LEASE_STOP, on the clock of loop_now().
 * Each renewal of the lease postpones it. */
uint64_t contender_time(const struct contender *contender, enum lease_mark mark);
