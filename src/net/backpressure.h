/*
 * Bounds the memory that unsent output takes on one port, whatever its protocol. The owner of a
 * connection checks before it produces large output. The answer depends on how much of the limit is
 * in use:
 *
 *   below 1/4   a connection may send until its own window is full
 *   below 1/2   only a connection without unsent output may send
 *   from 1/2    no connection may send, and those that have stopped reading are closed
 *   over limit  the connection with the most unsent output is closed at once
 */
#pragma once

#include "net/connection.h"

struct backpressure {
    struct network *network;
    size_t limit;      /* bytes */
    uint64_t stall_ms; /* a connection that stalls this long counts as not reading */
    struct deadline review;
};

void backpressure_init(struct backpressure *backpressure, struct network *network, size_t limit);
/* Whether a connection or stream that has `unsent` bytes of output may produce more. After a
 * refusal, ask again at the next turn() event. No connection is closed from within this
 * function. */
bool backpressure_allows(struct backpressure *backpressure, size_t unsent, size_t window);
/* Whether at least half of the limit is in use, so that no connection may produce large output. */
bool backpressure_is_congested(const struct backpressure *backpressure);
/* Enforces the limit after output was added without backpressure_allows(). May end any connection
 * of the network. */
void backpressure_enforce(struct backpressure *backpressure);
