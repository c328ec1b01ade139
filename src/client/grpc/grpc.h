/*
 * grpc: a gRPC client (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md) for
 * raftkvctl and the benchmarks. It knows no particular service, and uses no other folder of the
 * client. A connection is the protocol on memory buffers, without a socket or TLS.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>
#include <stdint.h>

#include "base/memory.h"

enum {
    GRPC_OK = 0,
    GRPC_NOT_FOUND = 5,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16,
    GRPC_CODES = 17,
    GRPC_NO_STATUS = 17, /* the call ended without one */
};

struct grpc_connection;

/* Reports the end of a call. `message` is the response if `code` is 0, otherwise the error text. */
typedef void (*grpc_complete)(void *data, const char *path, unsigned client, unsigned code,
                              const uint8_t *message, size_t size);

struct grpc_connection *grpc_connection_new(const char *authority, grpc_complete complete,
                                            void *data);
/* Calls in flight end without a callback. Takes NULL; returns NULL. */
struct grpc_connection *grpc_connection_free(struct grpc_connection *connection);

/* Sends this "token" metadata with later calls, which it must outlive. NULL: none. */
void grpc_set_token(struct grpc_connection *connection, const char *token);

/* Starts a unary call of "/service/method". `path` must outlive it. */
int grpc_call(struct grpc_connection *connection, const char *path, unsigned client,
              const ProtobufCMessage *request);
/* Opens a stream with one request. Each response is reported with code 0, and its end with another
 * code. */
int grpc_stream(struct grpc_connection *connection, const char *path, unsigned client,
                const ProtobufCMessage *request);

/* Processes received bytes. Returns -EPROTO if they are not HTTP/2. */
int grpc_receive(struct grpc_connection *connection, const uint8_t *data, size_t size);
/* Appends what has to be sent. */
int grpc_flush(struct grpc_connection *connection, struct buffer *output);

/* Such as "NotFound". */
const char *grpc_code_name(unsigned code);
