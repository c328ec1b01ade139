#include "net/lookup.h"

#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"

enum {
    /* A query that no name server answers blocks its thread for a minute. A host that already has a
     * thread gets another only while fewer than half of THREADS_MAX are in use, which leaves
     * threads for other hosts. */
    THREADS_MAX = 40,
    KEPT_MS = 10000, /* how long a result that no lookup waited for is kept */
};

struct lookup {
    uv_async_t wake;
    struct network *network;
    void (*done)(void *data, const struct host_addresses *found);
    void *data;
    struct host_addresses found;
    bool waiting; /* in host->waiting */
    LIST_ENTRY(lookup) entry;
};

struct host_name {
    LIST_ENTRY(host_name) entry;
    char name[ADDRESS_MAX + 1];
    bool reverse;
    size_t threads;
    LIST_HEAD(, lookup) waiting;
    struct host_addresses late;
    uint64_t late_until; /* uv_hrtime() at which `late` expires; 0: none */
};

/* Global rather than per loop, because the threads may outlive a loop. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, host_name) hosts = LIST_HEAD_INITIALIZER(hosts);
static size_t threads;

/* ---- under the mutex ---- */

static void forget_if_unused(struct host_name *host) {
    if (host->threads > 0 || !LIST_EMPTY(&host->waiting) || host->late_until > uv_hrtime())
        return;
    LIST_REMOVE(host, entry);
    free(host);
}

static struct host_name *find_host(const char *name, bool reverse) {
    struct host_name *host, *next;

    for (host = LIST_FIRST(&hosts); host; host = next) {
        next = LIST_NEXT(host, entry);
        if (strcmp(host->name, name) == 0 && host->reverse == reverse)
            return host;
        forget_if_unused(host);
    }
    host = xcalloc(1, sizeof *host);
    strcpy(host->name, name);
    host->reverse = reverse;
    LIST_INIT(&host->waiting);
    LIST_INSERT_HEAD(&hosts, host, entry);
    return host;
}

static void answer_all(struct host_name *host, const struct host_addresses *found) {
    struct lookup *lookup;

    while ((lookup = LIST_FIRST(&host->waiting))) {
        LIST_REMOVE(lookup, entry);
        lookup->waiting = false;
        lookup->found = *found;
        check(uv_async_send(&lookup->wake) == 0);
    }
}

static void take_answer(struct host_name *host, const struct host_addresses *found) {
    if (LIST_EMPTY(&host->waiting) && !found->error) {
        host->late = *found;
        host->late_until = uv_hrtime() + KEPT_MS * UINT64_C(1000000);
    }
    /* After a failure, wait for the host's other queries, which may still succeed. */
    if (!found->error || host->threads == 0)
        answer_all(host, found);
}

/* ---- threads ---- */

static void on_resolved(void *data, const struct host_addresses *found) {
    struct host_name *host = data; /* not freed while it has threads */

    pthread_mutex_lock(&mutex);
    threads--;
    host->threads--;
    take_answer(host, found);
    forget_if_unused(host);
    pthread_mutex_unlock(&mutex);
}

static void begin(struct host_name *host) {
    const struct host_addresses busy = {.error = EAI_AGAIN};

    if (host->late_until > uv_hrtime()) {
        host->late_until = 0;
        answer_all(host, &host->late);
        return;
    }
    if (threads < (host->threads > 0 ? THREADS_MAX / 2 : THREADS_MAX) &&
        (host->reverse ? resolver_start_reverse : resolver_start)(host->name, on_resolved, host) ==
            0) {
        threads++;
        host->threads++;
    } else if (host->threads == 0) {
        answer_all(host, &busy);
    }
}

/* ---- on the loop ---- */

static void on_closed(uv_handle_t *handle) {
    struct lookup *lookup = handle->data;
    struct network *network = lookup->network;

    free(lookup);
    network_release(network);
}

static void on_wake(uv_async_t *wake) {
    struct lookup *lookup = wake->data;

    uv_close((uv_handle_t *)wake, on_closed);
    lookup->done(lookup->data, &lookup->found);
}

static struct lookup *start(struct network *network, const char *host_name, bool reverse,
                            void (*done)(void *data, const struct host_addresses *found),
                            void *data) {
    struct lookup *lookup = xcalloc(1, sizeof *lookup);
    struct host_name *host;

    lookup->network = network;
    lookup->done = done;
    lookup->data = data;
    check(uv_async_init(network->loop, &lookup->wake, on_wake) == 0);
    lookup->wake.data = lookup;
    network_hold(network);
    pthread_mutex_lock(&mutex);
    host = find_host(host_name, reverse);
    LIST_INSERT_HEAD(&host->waiting, lookup, entry);
    lookup->waiting = true;
    begin(host);
    pthread_mutex_unlock(&mutex);
    return lookup;
}

struct lookup *lookup_start(struct network *network, const char *host,
                            void (*done)(void *data, const struct host_addresses *found),
                            void *data) {
    return start(network, host, false, done, data);
}

struct lookup *lookup_start_reverse(struct network *network, const char *address,
                                    void (*done)(void *data, const struct host_addresses *found),
                                    void *data) {
    return start(network, address, true, done, data);
}

struct lookup *lookup_cancel(struct lookup *lookup) {
    if (!lookup)
        return NULL;
    pthread_mutex_lock(&mutex);
    if (lookup->waiting)
        LIST_REMOVE(lookup, entry);
    lookup->waiting = false;
    pthread_mutex_unlock(&mutex);
    uv_close((uv_handle_t *)&lookup->wake, on_closed);
    return NULL;
}
