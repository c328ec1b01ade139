/*
 * recheck: verifies the open TLS connections again after a reload. Each costs a signature check, so
 * thousands of them are spread over several turns of the loop.
 */
#pragma once

#include "net/network.h"

/* Call after changing network->rules. A connection that fails gets events->distrusted(), possibly
 * within this call. */
void recheck_all(struct network *network);
/* Call when a handshake completes, as it may have started under older rules. Returns whether the
 * connection is trusted. */
bool recheck_after_handshake(struct connection *connection);
/* Call when a connection closes. */
void recheck_cancel(struct connection *connection);
/* Treats the connection like one that has failed the check, unless it is already ending. */
void connection_distrust(struct connection *connection, const char *reason);
