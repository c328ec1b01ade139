/*
 * grpc: a gRPC client (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md) for
 * raftkvctl and the benchmarks. It knows no particular service, and uses no other folder of the
 * client. A grpc_connection speaks the protocol on memory buffers; its caller provides the socket
 * and TLS.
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
    GRPC_NO_STATUS = 17, /* the call ended without a status code */
};

struct grpc_connection;

/* Reports the end of a call. `message` is the response if `code` is 0, otherwise the error text. */
typedef void (*grpc_complete)(void *data, const char *path, unsigned client, unsigned code,
                              const uint8_t *message, size_t size);

struct grpc_connection *grpc_connection_new(const char *authority, grpc_complete complete,
                                            void *data);
/* Frees a connection, which may be NULL, and returns NULL. Calls in flight end without a
 * callback. */
struct grpc_connection *grpc_connection_free(struct grpc_connection *connection);

/* Starts a unary call. `path` has the form "/service/method", and must outlive the call. `client`
 * is any number, which is passed back to the connection's callback. */
[[nodiscard]] int grpc_call(struct grpc_connection *connection, const char *path, unsigned client,
                            const ProtobufCMessage *request);
/* Opens a stream, and sends one request on it. The connection's callback reports each response with
 * code 0, and the end of the stream with another code. */
[[nodiscard]] int grpc_stream(struct grpc_connection *connection, const char *path, unsigned client,
                              const ProtobufCMessage *request);

/* Processes received bytes. Returns -EPROTO if they are not HTTP/2. */
[[nodiscard]] int grpc_receive(struct grpc_connection *connection, const uint8_t *data,
                               size_t size);
/* Appends the bytes that the connection has to send to `output`. */
[[nodiscard]] int grpc_flush(struct grpc_connection *connection, struct buffer *output);

/* Returns the name of a gRPC status code, such as "NotFound". */
const char *grpc_code_name(unsigned code);
