/*
 * dial: from an endpoint to a TCP connection, without waiting. The addresses of a name are tried as
 * RFC 8305, section 5, says: each when the ones before have failed, or not answered for a moment,
 * so that one that drops packets does not hold up the others.
 */
#pragma once

#include <stddef.h>

#include "library/loop.h"
#include "library/lookup.h"

enum { DIAL_ADDRESSES_MAX = 16 }; /* of one name */

/* A look-up that takes longer than a dial goes on for the next one, so that an endpoint has one
 * thread at most. */
struct endpoint {
    char *address; /* HOST:PORT */
    struct lookup *lookup;
    int event; /* of the lookup */
};

struct dial;

struct dial_attempt {
    struct source source;
    struct dial *dial;
};

struct dial {
    struct loop *loop;
    /* With the connection, or -1 and why there is none; the dial is over. */
    void (*done)(struct dial *dial, const struct endpoint *endpoint, int fd, const char *reason);

    struct endpoint *endpoint; /* NULL: no dial is under way */
    struct source looking;
    bool looked_up;           /* the addresses are those of the endpoint's look-up */
    struct addrinfo *numeric; /* of an endpoint that needs no look-up */
    const struct addrinfo *next;
    uint64_t next_at, until;
    struct dial_attempt attempts[DIAL_ADDRESSES_MAX];
    size_t count, running;
    const char *reason; /* of the last attempt that has failed */
};

void dial_init(struct dial *dial, struct loop *loop,
               void (*done)(struct dial *dial, const struct endpoint *endpoint, int fd,
                            const char *reason));
/* Never calls done() itself. The endpoint's address is valid. */
void dial_endpoint(struct dial *dial, struct endpoint *endpoint);
/* To be called whenever the loop is woken. */
void dial_woken(struct dial *dial);
/* Without done(). */
void dial_stop(struct dial *dial);
void endpoint_deinit(struct endpoint *endpoint);
