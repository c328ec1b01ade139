/* Blocking unary calls over one connection, which is opened on demand. */
#pragma once

#include "client/grpc/grpc.h"
#include "tls/tls.h"

enum { CHANNEL_RESPONSE_MAX = 32 * 1024 * 1024 };

struct channel;

/* Borrows a valid HOST:PORT, and the result of tls_credentials_load_for_etcd() or NULL. The timeout
 * limits the lookup of the host, and the server's silence. */
struct channel *channel_new(const char *address, const struct tls_credentials *credentials,
                            uint32_t timeout_ms);
void channel_free(struct channel *channel);

/*
 * Returns a gRPC status code, and in *ret the encoded response, valid until the next call. A
 * negative errno means that the connection failed; -EMSGSIZE: the response exceeds the limit.
 */
int channel_call(struct channel *channel, const char *path, const char *token,
                 const ProtobufCMessage *request, struct bytes *ret);
/* Describes why the last call failed. */
const char *channel_error(const struct channel *channel);
