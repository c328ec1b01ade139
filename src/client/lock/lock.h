/*
 * A lock that is held while a command runs; elections are the same with another folder of keys.
 *
 * The recipe, for every client: take a lease; put a key of one's own below locks/NAME/ with it; the
 * key with the lowest create revision has the lock; the others each watch the one before theirs.
 *
 * Four processes take part, so that each can wait for what it likes, and none depends on another
 * one that hangs:
 *
 *   raftkvctl     (lock.c) waits for the others and for signals, ends the command in time, and
 *                 ends the lease behind it
 *   the keeper    (lock_keeper.c) gets the lease and renews it; it leads the process group of the
 *                 command, and kills that when raftkvctl has died or the lease runs out
 *   the waiter    (lock_waiter.c) puts the key, and ends when it is the first one; then another one
 *                 ends when the key is deleted
 *   the command   (lock_command.c)
 *
 * Times are counted from before the last request that confirmed the lease, by a clock that goes on
 * while the machine is suspended. In sixths of the time to live: after 2 it is renewed, after 4 the
 * command gets SIGTERM, and after 5 SIGKILL.
 */
#pragma once

#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#include "client/commands.h"

enum {
    /* Exit statuses: the lease ended, or could not be confirmed in time, ... */
    EXIT_STATUS_LOST = 4,
    EXIT_STATUS_WAITED = 5, /* ... and the lock was not free within --timeout=. */
};

/* In memory that the processes share; zeros at first. */
struct lock_state {
    _Atomic uint64_t alive;     /* when raftkvctl itself last ran, in lock_now() */
    _Atomic uint64_t lease;     /* once it is granted */
    _Atomic uint64_t confirmed; /* when it had its whole time to live */
    _Atomic uint64_t token;     /* the create revision of the key, once that is the first one */
};

struct lock {
    struct session *session;
    const char *folder, *name; /* "locks" or "elections", and below it */
    const char *value;         /* of the key */
    uint64_t ttl_ms;
    pid_t owner; /* raftkvctl itself */
    struct lock_state *state;
};

/* Milliseconds, which pass while the machine is suspended, too. */
uint64_t lock_now(void);
/* When so many sixths of the time to live have passed since the lease was confirmed. */
uint64_t lock_time(const struct lock *lock, unsigned sixths);
/* The lock's own key, once it has a lease. malloc'd. */
char *lock_key(const struct lock *lock);

/*
 * What the keeper and the waiter do, in processes of their own. They return an exit status, after
 * saying why; EXIT_STATUS_LOST without. The keeper sends the id of the lease to the waiter as soon
 * as it has it, as 8 bytes through a pipe.
 */
int lock_keep(const struct lock *lock, int pipe);
int lock_wait(const struct lock *lock, int pipe);
/* In a process of its own, while the lock is held: ends when the key has been deleted. */
int lock_watch(const struct lock *lock);

/* Starts the command in the group of the keeper, in the foreground of the terminal if raftkvctl is
 * there. `mask`: its signals. */
pid_t lock_command_start(const struct lock *lock, pid_t keeper, char **words, const sigset_t *mask);
