#include "base/resolver.h"

#include "base/address.h"
#include "base/check.h"
#include "base/memory.h"
#include "base/thread.h"

static bool contains(const struct host_addresses *all, const struct sockaddr_storage *address) {
    for (size_t i = 0; i < all->count; i++)
        if (memcmp(&all->addresses[i], address, sizeof *address) == 0)
            return true;
    return false;
}

static void resolve(const char *host, int flags, struct host_addresses *ret) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
    struct addrinfo *list = NULL;
    int error = getaddrinfo(host[0] && !host_is_localhost(host) ? host : NULL, "0", &hints, &list);

    *ret = (struct host_addresses){.error = error};
    if (error)
        return;
    for (const struct addrinfo *a = list; a && ret->count < HOST_ADDRESSES_MAX; a = a->ai_next) {
        struct sockaddr_storage address = {0};

        if (a->ai_family != AF_INET && a->ai_family != AF_INET6)
            continue;
        memcpy(&address, a->ai_addr, a->ai_addrlen);
        if (!contains(ret, &address))
            ret->addresses[ret->count++] = address;
    }
    freeaddrinfo(list);
    if (ret->count == 0)
        ret->error = EAI_NONAME;
}

void resolve_host(const char *host, struct host_addresses *ret) {
    resolve(host, host[0] ? 0 : AI_PASSIVE, ret);
}

bool resolve_literal(const char *host, struct host_addresses *ret) {
    resolve(host, AI_NUMERICHOST, ret);
    return ret->error == 0;
}

static void resolve_address(const char *address, struct host_addresses *ret) {
    struct host_addresses numeric;

    *ret = (struct host_addresses){.error = EAI_NONAME};
    if (address[0] && resolve_literal(address, &numeric))
        ret->error = getnameinfo((struct sockaddr *)numeric.addresses, sizeof *numeric.addresses,
                                 ret->name, sizeof ret->name, NULL, 0, NI_NAMEREQD);
}

struct query {
    char *host;
    void (*resolve)(const char *host, struct host_addresses *ret);
    resolver_cb done;
    void *data;
};

static void query_free(struct query *query) {
    free(query->host);
    free(query);
}

static void *run_query(void *data) {
    struct query *query = data;
    struct host_addresses found;

    query->resolve(query->host, &found);
    query->done(query->data, &found);
    query_free(query);
    return NULL;
}

static int start_query(struct query asked) {
    struct query *query = xmalloc(sizeof *query);
    pthread_t thread;
    int r;

    *query = asked;
    r = thread_start(&thread, run_query, query);
    if (r < 0)
        query_free(query);
    else
        pthread_detach(thread);
    return r;
}

int resolver_start(const char *host, resolver_cb done, void *data) {
    return start_query((struct query){xstrdup(host), resolve_host, done, data});
}

int resolver_start_reverse(const char *address, resolver_cb done, void *data) {
    return start_query((struct query){xstrdup(address), resolve_address, done, data});
}
