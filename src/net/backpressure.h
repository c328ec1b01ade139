/*
 * Bounds the memory that unsent output takes on one port, whatever its protocol. The owner of a
 * connection checks before it produces large output. By the share of the limit in use:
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
/* Whether to produce more output for a connection or stream with so many unsent bytes. After a
 * refusal, the turn() event tells when to ask again. Never closes a connection before it returns.
 */
bool backpressure_allows(struct backpressure *backpressure, size_t unsent, size_t window);
/* Whether no connection may produce large output. */
bool backpressure_is_congested(const struct backpressure *backpressure);
/* Enforces the limit after output was added without backpressure_allows(). May end any connection
 * of the network. */
void backpressure_enforce(struct backpressure *backpressure);
