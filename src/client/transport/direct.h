/* direct: one request on a connection whose other side the caller has chosen and verified. */
#pragma once

#include "client/transport/tcp_stream.h"
#include "client/transport/transport.h"

/* The node's deadline is this much earlier, so that its error arrives. */
enum { DIRECT_ANSWER_MS = 500 };

/*
 * The stream must be unused, and its TLS handshake complete. `address` is for messages. Returns 0,
 * the node's error code, or the negative errno of tcp_stream_exchange(). Errors set the failure.
 */
int direct_call(struct tcp_stream *stream, const char *address, Request *request, uint64_t deadline,
                Response **ret, struct failure *failure);
