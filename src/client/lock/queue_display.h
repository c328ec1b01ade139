/* Shows on the progress line who holds the lock that raftkvctl is waiting for. */
#pragma once

#include "client/lock/holder.h"

/* Set the first two fields, and zero the rest. */
struct queue_display {
    struct raftkv_client *client;
    const struct claim *claim;

    struct raftkv_pending *call;
    uint64_t next_at, lease;
};

/* Call regularly; it never blocks. `lease` is the waiter's, or 0. */
void queue_display_update(struct queue_display *display, uint64_t lease);
void queue_display_end(struct queue_display *display);
