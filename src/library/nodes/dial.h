/* dial: makes a TCP connection to one socket address, on the client's event loop. */
#pragma once

#include "library/loop.h"
#include "library/socket_address.h"

struct dial;

/* Called when a connection attempt has ended. `result` is the connected socket or a negative
 * errno. */
typedef void (*dial_cb)(struct dial *dial, int result);

/* One attempt to connect. A dial is valid when zeroed, and can be started again after it has
 * ended. */
struct dial {
    dial_cb done; /* gets the result; NULL while no attempt is running */
    void *data;   /* private data of the dial's owner */
    struct loop *loop;
    struct source source;
    uint64_t started;
    /* Set by the owner: after its timeout, the dial goes on for a while, in case the line is slow.
     * done() gets -ETIMEDOUT then, and is called again with the final result. */
    bool is_patient;
    int segment_size; /* set by the owner: the limit for both directions (TCP_MAXSEG); 0: none */
    bool is_overdue;  /* it is going on after its timeout */
    int error;        /* a negative errno that is still to be reported, or 0 */
};

/* Returns a non-blocking socket that has started to connect, or a negative errno. */
[[nodiscard]] int dial_socket(const union socket_address *address, int segment_size);
/* Starts to connect. done() is called later, never from within this function. */
void dial_address(struct dial *dial, struct loop *loop, const union socket_address *address,
                  dial_cb done);
/* Checks whether the connection attempt has succeeded, failed or timed out, and if so calls done().
 * Call it from the loop's woken(). */
void dial_woken(struct dial *dial);
/* Cancels the dial without calling done(). */
void dial_stop(struct dial *dial);
