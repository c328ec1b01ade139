/*
 * lookup: queries of base/resolver.h on the node's event loop. Lookups of the same host share their
 * results, and the number of threads is limited.
 */
#pragma once

#include <netdb.h>
#include <stddef.h>
#include <sys/socket.h>

#include "net/network.h"

enum { HOST_ADDRESSES_MAX = 16 };

struct host_addresses {
    int error;    /* of getaddrinfo(3), for gai_strerror(3); 0: there is at least one address */
    size_t count; /* in the order in which they are to be tried, each once, with port 0 */
    struct sockaddr_storage addresses[HOST_ADDRESSES_MAX];
};

struct lookup;

/*
 * Looks the host up and calls done() once, never within this call; the lookup is gone then. Answers
 * with what any look-up of this host under way finds first, or with what one found late, when
 * nobody waited for it any more.
 */
struct lookup *lookup_start(struct network *network, const char *host,
                            void (*done)(void *data, const struct host_addresses *found),
                            void *data);
/* No callback follows. Takes NULL; returns NULL. */
struct lookup *lookup_cancel(struct lookup *lookup);

/* Takes what getaddrinfo(3) returned, without what is there twice. */
void host_addresses_take(struct host_addresses *ret, int error, const struct addrinfo *list);
