/*
 * contender: a place in the queue of a lock, with the lease that it needs. It does not know what
 * the lock protects.
 */
#pragma once

#include "client/core/invocation.h"

/* In sixths of the TTL, from when the last successful renewal was sent. The next is due after 2. */
enum lease_mark {
    LEASE_LATE = 3, /* no new work starts */
    LEASE_STOP = 4, /* the work is asked to stop */
    LEASE_KILL = 5,
    LEASE_END = 6,
};

struct claim {
    const char *folder; /* "locks" or "elections" */
    const char *name;
    const char *value; /* of the key */
    char **words; /* the command; NULL: print the token and hold the lock until a signal arrives */
};

struct contender {
    /* Set by the caller. */
    struct invocation *invocation;
    struct claim claim;
    bool retries; /* waits through any outage, also at the start */
    /* The library deletes the key of a lost lock when this returns, so the work must have ended. */
    raftkv_lock_callback on_lock;
    void *data;

    struct raftkv_client *client;
    struct raftkv_session *lease; /* NULL: not in the queue */
    struct raftkv_lock *lock;
    bool had_lease;
    uint64_t rejoin_at;
    struct failure obstacle; /* why it lost its place, until it has a new lease */
};

/* "HOST PID WHAT" (malloc'd), by which a list of the queue shows this process. */
char *contender_describe(const char *what);

/* Returns an exit status. */
int contender_open(struct contender *contender);
/* Handles the client's events. Call it when its descriptor is readable. */
void contender_process(struct contender *contender);

/* Joins the queue, and does so again if the place is lost. Call it at least twice a second while
 * waiting. Returns an exit status. */
int contender_stay_in_queue(struct contender *contender);
/* Gives up the place or the lock, without waiting for the cluster. */
void contender_leave(struct contender *contender);
/* Revokes the lease and waits for the answer, so that the lock is free when raftkvctl exits. */
void contender_release(const struct contender *contender);

/* Whether it holds the lock, with a lease that is fresh enough to start work. */
bool contender_has_acquired(const struct contender *contender);
/* Why an acquired lock can no longer be relied on; NULL: it can. */
const char *contender_find_loss(const struct contender *contender);
/* As loop_now(). */
uint64_t contender_time(const struct contender *contender, enum lease_mark mark);
