/* direct: sends one request to a particular node, over a connection that the caller has opened and
 * verified. */
#pragma once

#include "raftkvctl/transport/tcp_stream.h"
#include "raftkvctl/transport/transport.h"

/* The node gets a deadline that is this much earlier than the caller's, so that the node's own
 * error message arrives in time. */
enum { DIRECT_ANSWER_MS = 500 };

/* Sends a request on the stream, and waits for the response. The stream must have completed its TLS
 * handshake, and be otherwise unused. `address` names the node in messages. Returns 0, the node's
 * error code, or the negative errno of tcp_stream_exchange(). Every error sets `failure`. */
[[nodiscard]] int direct_call(struct tcp_stream *stream, const char *address, Request *request,
                              uint64_t deadline, Response **ret, struct failure *failure);
