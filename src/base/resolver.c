#include "base/resolver.h"

#include <pthread.h>
#include <signal.h>

#include "base/check.h"
#include "base/memory.h"

struct query {
    char *host, *port;
    resolver_cb done;
    void *data;
};

static void query_free(struct query *query) {
    free(query->host);
    free(query->port);
    free(query);
}

static void *resolve(void *data) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct query *query = data;
    struct addrinfo *list = NULL;
    int error = getaddrinfo(query->host, query->port, &hints, &list);

    query->done(query->data, error, error ? NULL : list);
    query_free(query);
    return NULL;
}

int resolver_start(const char *host, const char *port, resolver_cb done, void *data) {
    struct query *query = xmalloc(sizeof *query);
    pthread_attr_t attributes;
    sigset_t all, before;
    pthread_t thread;
    int r;

    *query = (struct query){xstrdup(host), xstrdup(port), done, data};
    check(pthread_attr_init(&attributes) == 0);
    check(pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED) == 0);
    sigfillset(&all);
    check(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    r = pthread_create(&thread, &attributes, resolve, query);
    check(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    pthread_attr_destroy(&attributes);
    if (r != 0)
        query_free(query);
    return -r;
}
