#pragma once

#include <pthread.h>
#include <signal.h>

#include "base/check.h"

/* Starts a thread that gets no signals, because those are the program's. Returns 0 or a negative
 * errno. */
static inline int thread_start(pthread_t *ret, void *(*run)(void *data), void *data) {
    sigset_t all, before;
    int r;

    sigfillset(&all);
    check(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    r = pthread_create(ret, NULL, run, data);
    check(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    return -r;
}
