#include "thread.h"

#include <pthread.h>
#include <semaphore.h>

#include "base/check.h"

static struct {
    void *(*run)(void *data);
    void *data;
    sem_t goes_on, waits;
    struct pollfd *entries; /* NULL: it has not run yet */
    nfds_t count;
    bool exists, is_running;
} thread;

__typeof__(pthread_create) fake_pthread_create __asm__("__wrap_pthread_create");
__typeof__(pthread_create) real_pthread_create __asm__("__real_pthread_create");

static void *run(void *data) {
    (void)data;
    check(sem_wait(&thread.goes_on) == 0);
    thread.run(thread.data);
    thread.exists = false;
    check(sem_post(&thread.waits) == 0);
    return NULL;
}

int fake_pthread_create(pthread_t *ret, const pthread_attr_t *attributes, void *(*body)(void *),
                        void *data) {
    check(!thread.exists && sem_init(&thread.goes_on, 0, 0) == 0 &&
          sem_init(&thread.waits, 0, 0) == 0);
    thread.run = body;
    thread.data = data;
    thread.entries = NULL;
    thread.exists = true;
    return real_pthread_create(ret, attributes, run, NULL);
}

void thread_wait(struct pollfd *entries, nfds_t count) {
    check(thread.is_running);
    thread.entries = entries;
    thread.count = count;
    check(sem_post(&thread.waits) == 0 && sem_wait(&thread.goes_on) == 0);
}

bool thread_run(bool (*is_ready)(struct pollfd *entry)) {
    bool is_due = !thread.entries;

    if (!thread.exists || thread.is_running)
        return false;
    for (nfds_t i = 0; thread.entries && i < thread.count; i++)
        is_due |= is_ready(&thread.entries[i]);
    if (!is_due)
        return false;
    thread.is_running = true;
    check(sem_post(&thread.goes_on) == 0 && sem_wait(&thread.waits) == 0);
    thread.is_running = false;
    return true;
}

bool thread_has_ended(void) {
    return !thread.exists;
}
