#include "raftkvctl/transport/tcp_stream.h"

#include <errno.h>
#include <poll.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/connector.h"
#include "library/internal.h"
#include "raftkvctl/transport/transport.h"

enum { READ_SIZE = 64 * 1024 };

static int fail(struct tcp_stream *stream, int error, const char *reason) {
    stream->reason = reason ?: strerror(-error);
    stream->fault = reason ? CONNECT_FAULT_NONE : connect_fault_of_errno(error);
    return error;
}

static int fail_tls(struct tcp_stream *stream) {
    stream->reason = tls_reason(stream->tls);
    stream->fault = tls_fault(stream->tls);
    return -EPROTO;
}

/* Waits until `fd` is ready for `events`. Returns false if the deadline passes first. */
static bool wait_for(int fd, short events, uint64_t deadline) {
    struct pollfd watched = {.fd = fd, .events = events};
    uint64_t left;

    while ((left = transport_left(deadline)) > 0)
        if (poll(&watched, 1, (int)MIN(left, INT_MAX)) > 0)
            return true;
    return false;
}

static int look_up(struct tcp_stream *stream, const char *host, uint64_t deadline,
                   struct host_addresses *ret) {
    struct lookup *lookup;
    int fd, r;

    if (resolve_literal(host, ret))
        return 0;
    r = lookup_new(host, &lookup, &fd);
    if (r < 0)
        return fail(stream, r, NULL);
    if (wait_for(fd, POLLIN, deadline))
        *ret = *lookup_result(lookup);
    else
        r = fail(stream, -ETIMEDOUT, "the lookup of its name timed out");
    lookup_free(lookup);
    if (r != 0 || ret->error == 0)
        return r;
    stream->reason = gai_strerror(ret->error);
    stream->fault = resolver_fault(ret->error);
    return -EHOSTUNREACH;
}

/* Tries the addresses, and returns a connected socket or a negative errno. After the last address
 * has been dialled, waits for at most `timeout_ms` more. */
static int connect_to(const struct host_addresses *found, unsigned port, uint64_t timeout_ms,
                      uint64_t deadline) {
    struct connector *connector;
    int r = connector_new(found, port, &connector);

    if (r < 0)
        return r;
    while ((r = connector_step(connector, transport_now())) == -EINPROGRESS &&
           transport_left(deadline) > 0) {
        if (connector->next_at == CONNECTOR_NEVER)
            deadline = MIN(deadline, transport_now() + timeout_ms);
        wait_for(connector->fd, POLLIN, MIN(deadline, connector->next_at));
    }
    connector_free(connector);
    return r == -EINPROGRESS ? -ETIMEDOUT : r;
}

int tcp_stream_open(struct tcp_stream *stream, const char *address, uint64_t lookup_ms,
                    uint64_t connect_ms, uint64_t deadline) {
    struct host_addresses found;
    char host[ADDRESS_MAX + 1];
    unsigned port;
    int r;

    check(address_split(address, host, &port) == 0);
    r = look_up(stream, host, MIN(deadline, transport_now() + lookup_ms), &found);
    if (r < 0)
        return r;
    stream->fd = connect_to(&found, port, connect_ms, deadline);
    stream->is_open = stream->fd >= 0;
    return stream->is_open ? 0 : fail(stream, stream->fd, NULL);
}

/* Sends what the socket accepts, and returns whether output remains. Errors are ignored here,
 * because the next read reports them. */
static bool send_some(struct tcp_stream *stream) {
    struct buffer *unsent = stream->tls ? tls_output(stream->tls) : &stream->output;
    ssize_t n;

    if (stream->tls && tls_is_open(stream->tls) && stream->output.size > 0) {
        tls_seal(stream->tls, stream->output.data, stream->output.size);
        stream->output.size = 0;
    }
    while (unsent->size > 0 && (n = send(stream->fd, unsent->data, unsent->size, MSG_NOSIGNAL)) > 0)
        buffer_consume(unsent, (size_t)n);
    return unsent->size > 0;
}

static int receive_some(struct tcp_stream *stream) {
    ssize_t n;

    if (stream->tls)
        return (int)secure_read(stream->tls, stream->fd, &stream->input);
    n = recv(stream->fd, buffer_reserve(&stream->input, READ_SIZE), READ_SIZE, 0);
    if (n < 0)
        return -errno;
    stream->input.size += (size_t)n;
    return (int)n;
}

int tcp_stream_exchange(struct tcp_stream *stream, uint64_t deadline) {
    short events = send_some(stream) ? POLLIN | POLLOUT : POLLIN;
    int r;

    if (stream->tls && tls_has_failed(stream->tls))
        return fail_tls(stream);
    r = wait_for(stream->fd, events, deadline) ? receive_some(stream) : -ETIMEDOUT;
    if (r == 0)
        return fail(stream, -ECONNRESET, "the server has closed the connection");
    if (r > 0 || r == -EAGAIN || r == -EINTR)
        return MAX(r, 0);
    return r == -EPROTO && stream->tls ? fail_tls(stream) : fail(stream, r, NULL);
}

void tcp_stream_close(struct tcp_stream *stream) {
    if (stream->is_open)
        close(stream->fd);
    tls_free(stream->tls);
    if (stream->input.data)
        explicit_bzero(stream->input.data, stream->input.capacity);
    buffer_deinit(&stream->input);
    buffer_deinit(&stream->output);
    *stream = (struct tcp_stream){0};
}
