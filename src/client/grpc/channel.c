#include "client/grpc/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/connector.h"
#include "library/lookup.h"
#include "library/loop.h"

enum { READ_SIZE = 64 * 1024 };

struct channel {
    const char *address;
    const struct tls_credentials *credentials;
    uint32_t timeout_ms;
    int fd;
    struct grpc_connection *grpc; /* NULL: not connected */
    struct tls *tls;
    struct buffer unsent, decrypted;

    bool complete;
    unsigned code;
    size_t received;
    struct buffer response;
    char error[256];
};

static int fail(struct channel *channel, int error, const char *text) {
    snprintf(channel->error, sizeof channel->error, "%s", text ?: strerror(-error));
    return error;
}

static int fail_socket(struct channel *channel) {
    return fail(channel, errno == EAGAIN ? -ETIMEDOUT : -errno, NULL);
}

static int fail_tls(struct channel *channel, enum tls_result result) {
    snprintf(channel->error, sizeof channel->error, "%s (%s)",
             tls_is_untrusted(channel->tls) ? "its certificate is not trusted" : "TLS failed",
             result == TLS_FAILED ? tls_reason(channel->tls) : "unknown error");
    return -EPROTO;
}

static void on_complete(void *data, const char *path, unsigned client, unsigned code,
                        const uint8_t *message, size_t size) {
    struct channel *channel = data;

    (void)path, (void)client;
    channel->complete = true;
    channel->code = code;
    if (code == GRPC_OK)
        buffer_append(&channel->response, message, size);
    else if (size > 0)
        snprintf(channel->error, sizeof channel->error, "%.*s", (int)size, (const char *)message);
    else
        snprintf(channel->error, sizeof channel->error, "gRPC error %s", grpc_code_name(code));
}

static int await_readable(int fd, uint64_t deadline) {
    struct pollfd entry = {.fd = fd, .events = POLLIN};
    int ready;

    do
        ready = poll(&entry, 1, loop_timeout(deadline));
    while (ready < 0 && errno == EINTR);
    return ready < 0 ? -errno : ready == 0 ? -ETIMEDOUT : 0;
}

static int look_up(struct channel *channel, const char *host, struct host_addresses *ret) {
    struct lookup *lookup;
    int fd, r;

    if (resolve_literal(host, ret))
        return 0;
    r = lookup_new(host, &lookup, &fd);
    if (r < 0)
        return fail(channel, r, NULL);
    r = await_readable(fd, loop_now() + channel->timeout_ms);
    if (r == 0)
        *ret = *lookup_result(lookup);
    lookup_free(lookup);
    if (r < 0)
        return fail(channel, r, r == -ETIMEDOUT ? "the lookup of its name timed out" : NULL);
    return ret->error ? fail(channel, -EHOSTUNREACH, gai_strerror(ret->error)) : 0;
}

/* Returns a socket or a negative errno. The last address also gets the whole timeout. */
static int await_connection(struct connector *connector, uint32_t timeout_ms) {
    struct pollfd entry = {.fd = connector->fd, .events = POLLIN};
    int r;

    while ((r = connector_step(connector, loop_now())) == -EINPROGRESS) {
        bool is_last = connector->next_at == CONNECTOR_NEVER;
        int ready = poll(&entry, 1, is_last ? (int)timeout_ms : loop_timeout(connector->next_at));

        if (ready < 0 && errno != EINTR)
            return -errno;
        if (ready == 0 && is_last)
            return -ETIMEDOUT;
    }
    return r;
}

/* Returns a blocking socket with the channel's timeout, or a negative errno. */
static int connect_to(struct channel *channel, const char *host, unsigned port) {
    const struct timeval timeout = {channel->timeout_ms / 1000,
                                    (long)(channel->timeout_ms % 1000) * 1000};
    struct connector *connector = NULL;
    struct host_addresses found;
    int fd, r = look_up(channel, host, &found);

    if (r < 0)
        return r;
    fd = connector_new(&found, port, &connector);
    if (connector)
        fd = await_connection(connector, channel->timeout_ms);
    connector_free(connector);
    if (fd < 0)
        return fail(channel, fd, NULL);
    check(fcntl(fd, F_SETFL, 0) == 0);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    return fd;
}

static int open_connection(struct channel *channel) {
    char host[ADDRESS_MAX + 1];
    unsigned port;
    int r;

    check(address_split(channel->address, host, &port) == 0);
    r = connect_to(channel, host, port);
    if (r < 0)
        return r;
    channel->fd = r;
    channel->grpc = grpc_connection_new(channel->address, on_complete, channel);
    if (channel->credentials)
        channel->tls = tls_new(channel->credentials,
                               &(struct tls_options){.role = TLS_DIALS_ETCD, .host = host});
    return 0;
}

static void close_connection(struct channel *channel) {
    if (channel->grpc)
        close(channel->fd);
    channel->grpc = grpc_connection_free(channel->grpc);
    channel->tls = tls_free(channel->tls);
    channel->unsent.size = 0;
}

static int send_pending(struct channel *channel) {
    struct buffer *output = channel->tls ? tls_output(channel->tls) : &channel->unsent;
    int r = grpc_flush(channel->grpc, &channel->unsent);

    if (r < 0)
        return fail(channel, r, "the server ended the session, or does not speak gRPC");
    if (channel->tls && tls_is_open(channel->tls)) {
        tls_seal(channel->tls, channel->unsent.data, channel->unsent.size);
        channel->unsent.size = 0;
    }
    while (output->size > 0) {
        ssize_t n = send(channel->fd, output->data, output->size, MSG_NOSIGNAL);

        if (n < 0 && errno != EINTR)
            return fail_socket(channel);
        buffer_consume(output, n > 0 ? (size_t)n : 0);
    }
    return 0;
}

static int receive_some(struct channel *channel) {
    uint8_t data[READ_SIZE];
    ssize_t n = recv(channel->fd, data, sizeof data, 0);
    struct bytes input = {data, (size_t)n};

    if (n < 0)
        return errno == EINTR ? 0 : fail_socket(channel);
    if (n == 0)
        return fail(channel, -ECONNRESET, "the server closed the connection");
    channel->received += input.size;
    if (channel->received > CHANNEL_RESPONSE_MAX)
        return fail(channel, -EMSGSIZE, "the response is too large");
    if (channel->tls) {
        enum tls_result result;

        channel->decrypted.size = 0;
        result = tls_receive(channel->tls, data, input.size, &channel->decrypted);
        if (result != TLS_GOES_ON)
            return fail_tls(channel, result);
        input = buffer_bytes(&channel->decrypted);
    }
    if (grpc_receive(channel->grpc, input.data, input.size) < 0)
        return fail(channel, -EPROTO, "the server does not speak gRPC");
    return 0;
}

int channel_call(struct channel *channel, const char *path, const char *token,
                 const ProtobufCMessage *request, struct bytes *ret) {
    int r = channel->grpc ? 0 : open_connection(channel);

    if (r < 0)
        return r;
    channel->complete = false;
    channel->received = channel->response.size = 0;
    grpc_set_token(channel->grpc, token);
    if (grpc_call(channel->grpc, path, 0, request) < 0)
        r = fail(channel, -ECONNRESET, NULL);
    while (r == 0 && !channel->complete) {
        r = send_pending(channel);
        if (r == 0 && !channel->complete)
            r = receive_some(channel);
    }
    if (r < 0) {
        close_connection(channel);
        return r;
    }
    *ret = buffer_bytes(&channel->response);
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
    buffer_deinit(&channel->unsent);
    buffer_deinit(&channel->decrypted);
    buffer_deinit(&channel->response);
    free(channel);
}
