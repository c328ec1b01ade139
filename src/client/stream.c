#include "client/stream.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/without_const.h"
#include "client/transport.h"
#include "tls/tls.h"
#include "tls/user.h"

enum {
    CONNECT_TIME_MS = 2000, /* an address that has not answered by then is that of no machine */
    NEXT_ADDRESS_MS = 250,
    ADDRESSES_MAX = 16, /* of one name */
    HANDSHAKE_TIME_MS = 5000,
    HEAD_SIZE = 4,           /* of a frame: the length of the rest */
    SEALED_SIZE = 17 * 1024, /* read at once: a record of TLS */
};

static void addrinfo_free(struct addrinfo **list) {
    if (*list)
        freeaddrinfo(*list);
}

/* Returns 0 or -ETIMEDOUT. */
static int wait_for(int fd, short events, uint64_t deadline) {
    for (;;) {
        struct pollfd entry = {.fd = fd, .events = events};
        uint64_t left = transport_left(deadline);
        int n;

        if (left == 0)
            return -ETIMEDOUT;
        n = poll(&entry, 1, left > 1000000 ? 1000000 : (int)left);
        if (n > 0)
            return 0;
        if (n < 0 && errno != EINTR)
            return -errno;
    }
}

/* Looks a name up in another thread, because a resolver keeps no deadline of ours. */
static int look_up_name(const char *host, const char *port, const struct addrinfo *hints,
                        uint64_t deadline, struct addrinfo **ret) {
    struct gaicb *lookup = xcalloc(1, sizeof *lookup);
    const struct gaicb *list[] = {lookup};
    struct gaicb *start[] = {lookup};
    int r;

    lookup->ar_name = xstrdup(host);
    lookup->ar_service = xstrdup(port);
    lookup->ar_request = xmemdup(hints, sizeof *hints);
    r = getaddrinfo_a(GAI_NOWAIT, start, 1, NULL);
    while (r == 0 && (r = gai_error(lookup)) == EAI_INPROGRESS) {
        uint64_t left = transport_left(deadline);
        struct timespec wait = {.tv_sec = (time_t)(left / 1000),
                                .tv_nsec = (long)(left % 1000) * 1000000};

        if (left == 0 && gai_cancel(lookup) != EAI_CANCELED)
            return EAI_AGAIN; /* the resolver's thread still uses the lookup: it must not be freed
                               */
        r = 0;
        if (left > 0)
            gai_suspend(list, 1, &wait);
    }
    *ret = r == 0 ? lookup->ar_result : NULL;
    free(without_const(lookup->ar_name));
    free(without_const(lookup->ar_service));
    free(without_const(lookup->ar_request));
    free(lookup);
    return r;
}

static int look_up(const char *endpoint, uint64_t deadline, struct addrinfo **ret,
                   struct failure *failure) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    char host[ADDRESS_MAX + 1], port_text[8];
    unsigned port;
    int r;

    if (!address_valid(endpoint) || address_split(endpoint, host, &port) < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "\"%s\" is not HOST:PORT.", endpoint);
        return -EINVAL;
    }
    snprintf(port_text, sizeof port_text, "%u", port);
    r = getaddrinfo(host_is_localhost(host) ? NULL : host, port_text, &hints, ret);
    if (r == EAI_NONAME) {
        hints.ai_flags = 0;
        r = look_up_name(host, port_text, &hints, deadline, ret);
    }
    if (r != 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, gai_strerror(r));
        return r == EAI_AGAIN ? -EAGAIN : -EHOSTUNREACH;
    }
    return 0;
}

/* Begins to connect. Returns 0, also when it is done already, or a negative errno. */
static int connect_begin(const struct addrinfo *address, int *ret_fd) {
    int fd, on = 1;

    fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(fd, address->ai_addr, address->ai_addrlen) < 0 && errno != EINPROGRESS) {
        int error = errno;

        close(fd);
        return -error;
    }
    *ret_fd = fd;
    return 0;
}

/* Sockets that try to connect at the same time. */
struct race {
    struct pollfd sockets[ADDRESSES_MAX];
    size_t count;
    size_t running; /* those that have not failed yet */
    int error;      /* of the last one that has */
};

static void race_add(struct race *race, const struct addrinfo *address) {
    int fd = -1, r = connect_begin(address, &fd);

    race->sockets[race->count++] = (struct pollfd){.fd = fd, .events = POLLOUT};
    if (r < 0)
        race->error = r;
    else
        race->running++;
}

/* Waits for news of them. Returns the socket that is connected, or -1. */
static int race_wait(struct race *race, uint64_t until) {
    poll(race->sockets, race->count, (int)transport_left(until));
    for (size_t i = 0; i < race->count; i++) {
        int fd = race->sockets[i].fd, error = 0;
        socklen_t size = sizeof error;

        if (fd < 0 || !race->sockets[i].revents)
            continue;
        race->sockets[i].fd = -1;
        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
            error = errno;
        if (!error)
            return fd;
        close(fd);
        race->running--;
        race->error = -error;
    }
    return -1;
}

/*
 * Connects to the first address that answers. Each is tried when the ones before have failed, or
 * not answered for a moment: one that drops packets must not hold up the others (RFC 8305,
 * section 5).
 */
static int connect_any(const struct addrinfo *address, uint64_t deadline, int *ret_fd) {
    struct race race = {.error = -ETIMEDOUT};
    uint64_t next = 0;
    int fd = -1;

    while (fd < 0 && transport_left(deadline) > 0 && (address || race.running > 0)) {
        if (address && (race.running == 0 || transport_left(next) == 0)) {
            race_add(&race, address);
            address = race.count < ADDRESSES_MAX ? address->ai_next : NULL;
            next = transport_now() + NEXT_ADDRESS_MS;
        }
        if (race.running > 0)
            fd = race_wait(&race, address && next < deadline ? next : deadline);
    }
    for (size_t i = 0; i < race.count; i++)
        if (race.sockets[i].fd >= 0)
            close(race.sockets[i].fd);
    if (fd < 0)
        return race.error;
    *ret_fd = fd;
    return 0;
}

int stream_connect(const char *endpoint, uint64_t deadline, int *ret_fd, struct failure *failure) {
    _cleanup_(addrinfo_free) struct addrinfo *list = NULL;
    uint64_t until;
    int r;

    r = look_up(endpoint, deadline, &list, failure);
    if (r < 0)
        return r;
    until = transport_now() + CONNECT_TIME_MS;
    r = connect_any(list, until < deadline ? until : deadline, ret_fd);
    if (r < 0)
        failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, strerror(-r));
    return r;
}

/* ---- bytes ---- */

static int send_all(int fd, const uint8_t *data, size_t size, uint64_t deadline) {
    while (size > 0) {
        ssize_t n = send(fd, data, size, MSG_NOSIGNAL);

        if (n >= 0) {
            data += n;
            size -= (size_t)n;
            continue;
        }
        if (errno == EINTR)
            continue;
        if (errno != EAGAIN)
            return -errno;

        int r = wait_for(fd, POLLOUT, deadline);
        if (r < 0)
            return r;
    }
    return 0;
}

/* Returns how many came, but at least one. */
static ssize_t receive_some(int fd, uint8_t *data, size_t size, uint64_t deadline) {
    for (;;) {
        ssize_t n = recv(fd, data, size, 0);
        int r;

        if (n > 0)
            return n;
        if (n == 0)
            return -ECONNRESET;
        if (errno == EINTR)
            continue;
        if (errno != EAGAIN)
            return -errno;
        r = wait_for(fd, POLLIN, deadline);
        if (r < 0)
            return r;
    }
}

/* ---- TLS ---- */

static int send_sealed(struct stream *stream, uint64_t deadline) {
    struct buffer *output = tls_output(stream->tls);
    int r = send_all(stream->fd, output->data, output->size, deadline);

    buffer_deinit(output);
    return r;
}

static int receive_sealed(struct stream *stream, uint64_t deadline) {
    uint8_t data[SEALED_SIZE];
    ssize_t n = receive_some(stream->fd, data, sizeof data, deadline);
    enum tls_result result;

    if (n < 0)
        return (int)n;
    result = tls_receive(stream->tls, data, (size_t)n, &stream->input);
    send_sealed(stream, deadline);
    if (result == TLS_FAILED)
        return tls_is_refused(stream->tls) ? -EACCES : -EPROTO;
    return result == TLS_ENDED ? -ECONNRESET : 0;
}

/* Sessions share what it has loaded once. */
static int find_credentials(const struct tls_credentials **ret, struct failure *failure) {
    static struct tls_credentials *credentials;
    static bool loaded;
    int r = loaded ? 0 : tls_credentials_of_user(&credentials, failure);

    loaded = r == 0;
    *ret = credentials;
    return r == 0 ? 0 : -EINVAL;
}

static int agree_on_tls(struct stream *stream, const struct tls_credentials *credentials,
                        const char *endpoint, uint64_t deadline) {
    char host[ADDRESS_MAX + 1];
    unsigned port;
    int r;

    check(address_split(endpoint, host, &port) == 0);
    stream->tls = tls_new(credentials, &(struct tls_options){.role = TLS_DIALS_HOST, .host = host});
    r = send_sealed(stream, deadline);
    while (r == 0 && !tls_is_open(stream->tls))
        r = receive_sealed(stream, deadline);
    return r;
}

/* ---- streams ---- */

int stream_open(struct stream *stream, const char *endpoint, uint64_t deadline,
                struct failure *failure) {
    uint64_t until = transport_now() + HANDSHAKE_TIME_MS;
    const struct tls_credentials *credentials;
    int r = find_credentials(&credentials, failure);

    if (r == 0)
        r = stream_connect(endpoint, deadline, &stream->fd, failure);
    if (r < 0 || !credentials)
        return r;
    r = agree_on_tls(stream, credentials, endpoint, until < deadline ? until : deadline);
    if (r == 0)
        return 0;
    failure_set(failure, ERROR_UNAVAILABLE, "%s: no TLS: %s.", endpoint,
                r == -ETIMEDOUT    ? "no answer to the handshake in time"
                : r == -ECONNRESET ? "the connection was closed within the handshake"
                                   : stream_explain(stream, r));
    stream_close(stream);
    return r;
}

void stream_close(struct stream *stream) {
    if (stream->fd >= 0)
        close(stream->fd);
    stream->tls = tls_free(stream->tls);
    buffer_deinit(&stream->input);
    stream->fd = -1;
}

int stream_send(struct stream *stream, const uint8_t *data, size_t size, uint64_t deadline) {
    if (!stream->tls)
        return send_all(stream->fd, data, size, deadline);
    if (!tls_is_open(stream->tls))
        return -EPROTO;
    tls_seal(stream->tls, data, size);
    return send_sealed(stream, deadline);
}

/* Of a plain connection no more than is missing, so that the descriptor shows what is left. */
static int fill_input(struct stream *stream, size_t size, uint64_t deadline) {
    struct buffer *input = &stream->input;
    int r = 0;

    while (r == 0 && input->size < size) {
        size_t missing = size - input->size;
        ssize_t n;

        if (stream->tls) {
            r = receive_sealed(stream, deadline);
            continue;
        }
        n = receive_some(stream->fd, buffer_reserve(input, missing), missing, deadline);
        if (n < 0)
            r = (int)n;
        else
            input->size += (size_t)n;
    }
    return input->size < size ? r : 0;
}

int stream_receive_frame(struct stream *stream, size_t size_max, uint64_t deadline,
                         struct buffer *frame) {
    struct buffer *input = &stream->input;
    size_t size;
    int r;

    r = fill_input(stream, HEAD_SIZE, deadline);
    if (r < 0)
        return r;
    size = (size_t)input->data[0] << 24 | (size_t)input->data[1] << 16 |
           (size_t)input->data[2] << 8 | input->data[3];
    if (size > size_max)
        return -EMSGSIZE;
    r = fill_input(stream, HEAD_SIZE + size, deadline);
    if (r < 0)
        return r;
    frame->size = 0;
    buffer_append(frame, input->data + HEAD_SIZE, size);
    buffer_consume(input, HEAD_SIZE + size);
    return 0;
}

bool stream_has_input(const struct stream *stream) {
    return stream->input.size > 0;
}

const char *stream_explain(const struct stream *stream, int r) {
    return stream->tls && (r == -EACCES || r == -EPROTO) ? tls_reason(stream->tls) : strerror(-r);
}
