/*
 * recheck: verifies the open TLS connections again after a reload. Each check verifies a signature,
 * so the checks of thousands of connections are spread over several turns of the loop.
 */
#pragma once

#include "net/network.h"

/* Schedules a check of all connections. Call it after changing network->rules. A connection that
 * fails gets events->distrusted(), possibly within this call. */
void recheck_all(struct network *network);
/* Call when a handshake completes, as it may have started under older rules. Returns whether the
 * connection is trusted. */
bool recheck_after_handshake(struct connection *connection);
/* Removes a closing connection from the queue of checks. */
void recheck_cancel(struct connection *connection);
/* Treats the connection like one that has failed the check, unless it is already ending. */
void connection_distrust(struct connection *connection, const char *reason);
