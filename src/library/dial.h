/* dial: resolves an address and connects to it (base/connector.h) on the client's event loop. */
#pragma once

#include "base/connector.h"
#include "library/loop.h"
#include "library/lookup.h"

struct dial;

/* Reports the connected socket, or -1 and the reason. The dial has ended. */
typedef void (*dial_cb)(struct dial *dial, int fd, const char *reason);

/* It is valid when zeroed, and can be started again after it has ended. */
struct dial {
    dial_cb done; /* NULL: idle */
    void *data;   /* for its owner */
    struct loop *loop;
    unsigned port;
    struct source source;        /* the descriptor of the lookup, then of the connector */
    struct connector *connector; /* NULL until the name is resolved */
    uint64_t until;
    const char *reason; /* a failure that is still to be reported, or NULL */

    /* A lookup that outlasts one start is reused by the next, so a dial has at most one thread. */
    struct lookup *lookup;
    int lookup_fd;
};

/* The address must be valid, and the same each time. Returns before done() is called. */
void dial_address(struct dial *dial, struct loop *loop, const char *address, dial_cb done);
/* Must be called whenever the loop is woken. */
void dial_woken(struct dial *dial);
/* Cancels the dial without calling done(). */
void dial_stop(struct dial *dial);
void dial_deinit(struct dial *dial);
