/* channel: makes blocking unary gRPC calls over one connection, which it opens on demand. */
#pragma once

#include "raftkvctl/grpc/grpc.h"
#include "tls/tls.h"

enum { CHANNEL_RESPONSE_MAX = 32 * 1024 * 1024, CHANNEL_CALLS_MAX = 256 };

struct channel;

/* Creates a channel to `address`, a valid HOST:PORT. `credentials` come from
 * tls_credentials_load_for_etcd(), or are NULL for no TLS. Both are borrowed. The timeout limits
 * how long the lookup of the host may take, and how long the server may stay silent. */
struct channel *channel_new(const char *address, const struct tls_credentials *credentials,
                            uint32_t timeout_ms);
void channel_free(struct channel *channel);

/* Calls a method with each of up to CHANNEL_CALLS_MAX requests at once. Returns the gRPC status
 * code of a call that has failed, or GRPC_OK. `ret` receives the encoded responses, which are valid
 * until the next call. Returns -EMSGSIZE if they exceed CHANNEL_RESPONSE_MAX together, and another
 * negative errno if the connection has failed. */
[[nodiscard]] int channel_call(struct channel *channel, const char *path,
                               const ProtobufCMessage *const requests[], size_t count,
                               struct bytes ret[]);
/* Describes why the last call failed. */
const char *channel_error(const struct channel *channel);
