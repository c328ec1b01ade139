#include "raftkvctl/grpc/channel.h"

#include <errno.h>
#include <stdio.h>

#include "base/address.h"
#include "base/check.h"
#include "raftkvctl/transport/tcp_stream.h"
#include "raftkvctl/transport/transport.h"

struct channel {
    const char *address;
    const struct tls_credentials *credentials;
    uint32_t timeout_ms;
    struct tcp_stream stream;
    struct grpc_connection *grpc; /* NULL: not connected */

    size_t pending;
    unsigned code;
    size_t received;
    struct buffer responses[CHANNEL_CALLS_MAX];
    char error[256];
};

static int fail(struct channel *channel, int error, const char *text) {
    snprintf(channel->error, sizeof channel->error, "%s", text ?: strerror(-error));
    return error;
}

static int fail_stream(struct channel *channel, int error) {
    const struct tcp_stream *stream = &channel->stream;

    if (error != -EPROTO || !stream->tls)
        return fail(channel, error, stream->reason);
    snprintf(channel->error, sizeof channel->error, "%s (%s)",
             tls_is_untrusted(stream->tls) ? "its certificate is not trusted" : "TLS failed",
             stream->reason);
    return error;
}

static void on_complete(void *data, const char *, unsigned client, unsigned code,
                        const uint8_t *message, size_t size) {
    struct channel *channel = data;

    channel->pending--;
    if (code == GRPC_OK) {
        buffer_append(&channel->responses[client], message, size);
        return;
    }
    channel->code = code;
    if (size > 0)
        snprintf(channel->error, sizeof channel->error, "%.*s", (int)size, (const char *)message);
    else
        snprintf(channel->error, sizeof channel->error, "gRPC error %s", grpc_code_name(code));
}

static int open_connection(struct channel *channel) {
    char host[ADDRESS_MAX + 1];
    unsigned port;
    int r = tcp_stream_open(&channel->stream, channel->address, channel->timeout_ms,
                            channel->timeout_ms, UINT64_MAX);

    if (r < 0)
        return fail_stream(channel, r);
    check(address_split(channel->address, host, &port) == 0);
    channel->grpc = grpc_connection_new(channel->address, on_complete, channel);
    if (channel->credentials)
        channel->stream.tls = tls_new(channel->credentials,
                                      &(struct tls_options){.role = TLS_DIALS_ETCD, .host = host});
    return 0;
}

static void close_connection(struct channel *channel) {
    channel->grpc = grpc_connection_free(channel->grpc);
    tcp_stream_close(&channel->stream);
}

static int exchange(struct channel *channel) {
    struct tcp_stream *stream = &channel->stream;
    int r = grpc_flush(channel->grpc, &stream->output);

    if (r < 0)
        return fail(channel, r, "the server ended the session, or does not speak gRPC");
    if (channel->pending == 0)
        return 0;
    stream->input.size = 0;
    r = tcp_stream_exchange(stream, transport_now() + channel->timeout_ms);
    if (r <= 0)
        return r < 0 ? fail_stream(channel, r) : 0;
    channel->received += (size_t)r;
    if (channel->received > CHANNEL_RESPONSE_MAX)
        return fail(channel, -EMSGSIZE, "the response is too large");
    if (grpc_receive(channel->grpc, stream->input.data, stream->input.size) < 0)
        return fail(channel, -EPROTO, "the server does not speak gRPC");
    return 0;
}

int channel_call(struct channel *channel, const char *path,
                 const ProtobufCMessage *const requests[], size_t count, struct bytes ret[]) {
    int r = channel->grpc ? 0 : open_connection(channel);

    if (r < 0)
        return r;
    check(count <= CHANNEL_CALLS_MAX);
    channel->pending = count;
    channel->code = GRPC_OK;
    channel->received = 0;
    for (size_t i = 0; r == 0 && i < count; i++) {
        channel->responses[i].size = 0;
        if (grpc_call(channel->grpc, path, (unsigned)i, requests[i]) < 0)
            r = fail(channel, -ECONNRESET, NULL);
    }
    while (r == 0 && channel->pending > 0)
        r = exchange(channel);
    if (r < 0) {
        close_connection(channel);
        return r;
    }
    for (size_t i = 0; i < count; i++)
        ret[i] = buffer_bytes(&channel->responses[i]);
    return (int)channel->code;
}

const char *channel_error(const struct channel *channel) {
    return channel->error;
}

struct channel *channel_new(const char *address, const struct tls_credentials *credentials,
                            uint32_t timeout_ms) {
    struct channel *channel = xcalloc(1, sizeof *channel);

    channel->address = address;
    channel->credentials = credentials;
    channel->timeout_ms = timeout_ms;
    return channel;
}

void channel_free(struct channel *channel) {
    close_connection(channel);
    for (size_t i = 0; i < CHANNEL_CALLS_MAX; i++)
        buffer_deinit(&channel->responses[i]);
    free(channel);
}
