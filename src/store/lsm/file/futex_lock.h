/*
 * futex_lock: a mutex for paths that take it several times for each request. Without contention it
 * costs a few instructions, whereas a pthread mutex costs about fifty. From Drepper, "Futexes Are
 * Tricky" (2011).
 */
#pragma once

#include <linux/futex.h>
#include <stdatomic.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FUTEX_LOCK_FREE, FUTEX_LOCK_HELD, FUTEX_LOCK_CONTENDED };

/* Unlocked when zeroed. */
struct futex_lock {
    atomic_int state;
};

static inline void futex_lock_acquire(struct futex_lock *lock) {
    if (atomic_compare_exchange_strong(&lock->state, &(int){FUTEX_LOCK_FREE}, FUTEX_LOCK_HELD))
        return;
    while (atomic_exchange(&lock->state, FUTEX_LOCK_CONTENDED) != FUTEX_LOCK_FREE)
        syscall(SYS_futex, &lock->state, FUTEX_WAIT_PRIVATE, FUTEX_LOCK_CONTENDED, NULL);
}

static inline void futex_lock_release(struct futex_lock *lock) {
    if (atomic_exchange(&lock->state, FUTEX_LOCK_FREE) == FUTEX_LOCK_CONTENDED)
        syscall(SYS_futex, &lock->state, FUTEX_WAKE_PRIVATE, 1);
}
