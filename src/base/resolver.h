/* resolver: finds the TCP addresses of a host with getaddrinfo(3). */
#pragma once

#include <netdb.h>
#include <stddef.h>
#include <sys/socket.h>

#include "base/error.h"

enum { HOST_ADDRESSES_MAX = 16 };

struct host_addresses {
    int error;    /* for gai_strerror(3); 0: there is at least one address */
    size_t count; /* in order of preference, without duplicates, with port 0 */
    struct sockaddr_storage addresses[HOST_ADDRESSES_MAX];
    char name[256]; /* the result of a reverse query, which sets no addresses; otherwise empty */
};

/* Looks up the addresses of `host`, which may block for a long time. An empty `host` resolves to
 * the wildcard addresses. */
void resolve_host(const char *host, struct host_addresses *ret);
/* Resolves localhost and numeric addresses, which never blocks. Returns false for other hosts. */
bool resolve_literal(const char *host, struct host_addresses *ret);

/* Receives the result of a background query. It runs on that query's thread. */
typedef void (*resolver_cb)(void *data, const struct host_addresses *found);

/*
 * Runs resolve_host() in the background. getaddrinfo(3) has no timeout and cannot be interrupted,
 * so each query gets a detached thread with all signals blocked. `host` is copied. Returns 0, or a
 * negative errno, in which case done() is not called.
 */
[[nodiscard]] int resolver_start(const char *host, resolver_cb done, void *data);
/* Like resolver_start(), but finds the name of a numeric address, with getnameinfo(3). */
[[nodiscard]] int resolver_start_reverse(const char *address, resolver_cb done, void *data);

/* `error` is a result of getaddrinfo(). */
static inline enum connect_fault resolver_fault(int error) {
    return error == EAI_NONAME ? CONNECT_UNKNOWN_HOST : CONNECT_FAULT_NONE;
}
