#include "net/connection.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "proto/encode.h"

enum {
    LINGER_MS = 2000,
    /* Sharing costs an extra copy, which pays only when the network has this much to send. */
    SHARE_FROM = 16 * 1024 * 1024,
    /* Of one read from a client, which bounds its turn. A node's frames are often this large, so
     * it gets the whole scratch buffer: a frame that two reads divide must be copied. */
    CLIENT_READ_SIZE = 64 * 1024,
    HURRIED_SIZE_MAX = 16 * 1024,
    WRITERS_WAIT_FROM = 4 * 1024 * 1024, /* unsent bytes of all connections */
    SLICE_SIZE = 60 * 1024, /* of the queue in one write; encrypted, it still fits in 64 KiB */
};

void connection_end(struct connection *c, int status) {
    if (c->closing)
        return;
    if (c->finishing)
        connection_close(c);
    else
        c->events->ended(c, status);
}

/* ---- input ---- */

static void count_memory(struct connection *c) {
    size_t memory = frame_reader_memory(&c->reader) + secure_memory(c) + c->owner_input;

    c->network->held += memory - c->memory;
    c->memory = memory;
    if (memory > c->owner_input || c->holder.bytes > 0)
        holder_set(&c->holder, memory - c->owner_input);
}

void connection_set_owner_input(struct connection *c, size_t size) {
    c->network->held += size - c->owner_input;
    c->memory += size - c->owner_input;
    c->owner_input = size;
}

static void drop_input(struct connection *c) {
    /* Within deliver() a frame is still being looked at; it drops the rest itself. */
    if (c->delivering)
        return;
    frame_reader_deinit(&c->reader);
    count_memory(c);
}

static void deliver(struct connection *c) {
    int r = 1;

    c->delivering = true;
    while (!c->closing && !c->finishing && !c->paused) {
        const uint8_t *frame;
        size_t size;

        r = frame_reader_next(&c->reader, &frame, &size);
        if (r == -EBADMSG)
            c->events->damaged(c);
        else if (r < 0)
            c->events->too_large(c, size);
        if (r <= 0)
            break;
        c->events->frame(c, frame, size);
    }
    c->delivering = false;
    if (r < 0 || c->closing || c->finishing) {
        drop_input(c);
        return;
    }
    frame_reader_keep(&c->reader);
    if (c->reader.held.size > 0 && c->events->holds_input)
        c->events->holds_input(c);
    count_memory(c);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buffer) {
    struct connection *c = handle->data;
    size_t size = c->reader.kind == FRAME_CHECKED ? NETWORK_SCRATCH_SIZE : CLIENT_READ_SIZE;

    (void)suggested;
    *buffer = uv_buf_init((char *)c->network->scratch, (unsigned)secure_read_size(c, size));
}

static void receive(struct connection *c, const uint8_t *data, size_t size) {
    enum secure_result result = secure_receive(c, &data, &size);

    if (c->closing)
        return;
    count_memory(c);
    if (result == SECURE_NOTHING || c->finishing)
        return;
    if (!c->has_input && size > 0 && c->events->first_input) {
        c->has_input = true;
        c->events->first_input(c, (struct bytes){data, size});
        if (c->closing || c->finishing)
            return;
    }
    if (c->reader.kind != FRAME_NONE)
        frame_reader_feed(&c->reader, data, size);
    else if (size > 0)
        c->events->frame(c, data, size);
    deliver(c);
    if (accounts_are_overfull(&c->network->accounts, c->network->held, c->network->held_max))
        c->network->overfull(c->network);
    if (result == SECURE_END)
        connection_end(c, UV_EOF);
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer) {
    struct connection *c = stream->data;

    if (c->closing || size == 0)
        return;
    if (size < 0) {
        connection_end(c, (int)size);
        return;
    }
    c->received += (uint64_t)size;
    c->network->received += (uint64_t)size;
    if (c->events->arrived)
        c->events->arrived(c);
    receive(c, (const uint8_t *)buffer->base, (size_t)size);
    /* What is put off is not added to. */
    if (c->secure.waiting.size > 0)
        uv_read_stop(stream);
}

void connection_receive_waiting(struct connection *c) {
    struct buffer waiting = c->secure.waiting;
    int r = 0;

    c->secure.waiting = BUFFER_NULL;
    receive(c, waiting.data, waiting.size);
    buffer_deinit(&waiting);
    if (!c->closing && !c->paused)
        r = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (r < 0 && r != UV_EALREADY) /* the owner may have paused and resumed it */
        connection_end(c, r);
}

void connection_pause(struct connection *c) {
    if (c->paused || c->closing || c->finishing)
        return;
    c->paused = true;
    uv_read_stop((uv_stream_t *)&c->tcp);
}

void connection_resume(struct connection *c) {
    int r;

    if (!c->paused || c->closing || c->finishing)
        return;
    c->paused = false;
    if (!c->delivering)
        deliver(c);
    if (c->paused || c->closing || c->finishing)
        return;
    r = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (r < 0)
        connection_end(c, r);
}

/* ---- output ---- */

/* What is being closed does not count: its memory is on its way out. */
static void count_unsent(struct connection *c) {
    size_t buffered = c->closing ? 0 : c->output.capacity + c->writing.capacity + c->owner_output;

    c->network->buffered += buffered - c->buffered;
    c->buffered = buffered;
}

static void on_written(uv_write_t *request, int status) {
    struct connection *c = request->handle->data;

    free(request);
    buffer_deinit(&c->writing);
    count_unsent(c);
    if (c->closing)
        return;
    if (status < 0)
        connection_end(c, status);
    else
        connection_touch(c);
}

static void flush(struct connection *c) {
    struct buffer output;
    uv_write_t *request; /* not in the connection, so that an idle one stays small */
    uv_buf_t buffer;
    int r;

    if (c->closing || c->writing.data)
        return;
    if (c->queue.size > 0 && c->output.size == 0)
        send_queue_take(&c->queue, SLICE_SIZE, &c->output);
    output = secure_take_output(c);
    c->sent += output.size;
    c->network->sent += output.size;
    buffer = uv_buf_init((char *)output.data, (unsigned)output.size);
    r = output.size > 0 ? uv_try_write((uv_stream_t *)&c->tcp, &buffer, 1) : 0;
    if ((r < 0 && r != UV_EAGAIN) || (size_t)r == output.size) {
        buffer_deinit(&output);
        count_unsent(c);
        if (r < 0)
            connection_end(c, r);
        else if (r > 0 && c->queue.size > 0)
            connection_touch(c);
        return;
    }
    c->writing = output;
    if (r > 0) {
        buffer.base += r;
        buffer.len -= (size_t)r;
    }
    c->write_left = buffer.len;
    c->write_seen = uv_now(c->network->loop);
    request = xmalloc(sizeof *request);
    r = uv_write(request, (uv_stream_t *)&c->tcp, &buffer, 1, on_written);
    if (r < 0) {
        free(request);
        buffer_deinit(&c->writing);
    }
    count_unsent(c);
    if (r < 0)
        connection_end(c, r);
}

static void on_shutdown(uv_shutdown_t *request, int status) {
    struct connection *c = request->handle->data;

    free(request);
    if (status < 0)
        connection_end(c, status);
}

static void shut_when_written(struct connection *c) {
    uv_shutdown_t *request;
    int r;

    if (c->closing || c->shut || !c->finishing || connection_pending(c) > 0)
        return;
    c->shut = true;
    request = xmalloc(sizeof *request);
    r = uv_shutdown(request, (uv_stream_t *)&c->tcp, on_shutdown);
    if (r < 0) {
        free(request);
        connection_end(c, r);
    }
}

static void on_turn(struct turn_task *task) {
    struct connection *c = container_of(task, struct connection, task);

    flush(c);
    if (!c->closing && !c->finishing && c->events->turn) {
        c->events->turn(c);
        if (c->queue.size == 0) /* one slice of it a turn */
            flush(c);
    }
    shut_when_written(c);
}

void connection_touch(struct connection *c) {
    if (!c->closing)
        network_at_turn_end(c->network, &c->task);
}

void connection_hurry(struct connection *c, bool is_writer) {
    if (!c->closing && connection_pending(c) + c->owner_output <= HURRIED_SIZE_MAX &&
        (!is_writer || network_unsent(c->network) < WRITERS_WAIT_FROM))
        network_hurry(c->network, &c->task);
    else
        connection_touch(c);
}

void connection_end_turns(struct connection *c) {
    network_forget(c->network, &c->task);
}

struct queue_writer {
    ProtobufCBuffer base;
    struct send_queue *queue;
};

static void append_piece(ProtobufCBuffer *base, size_t size, const uint8_t *data) {
    send_queue_append(container_of(base, struct queue_writer, base)->queue, data, size);
}

/* protobuf-c passes each value as a piece of its own, which the queue can share. */
static void enqueue(struct connection *c, const ProtobufCMessage *message, size_t size) {
    struct queue_writer writer = {{append_piece}, &c->queue};
    uint8_t header[FRAME_HEADER_SIZE];

    frame_put_header(FRAME_PLAIN, header, size);
    send_queue_append(&c->queue, header, sizeof header);
    check(protobuf_c_message_pack_to_buffer(message, &writer.base) == size);
    connection_touch(c);
}

static bool is_worth_sharing(const struct connection *c, size_t size) {
    return size >= SEND_SHARED_MIN && c->reader.kind == FRAME_PLAIN &&
           (c->network->pool.memory > 0 || c->network->buffered >= SHARE_FROM);
}

void connection_send(struct connection *c, const ProtobufCMessage *message) {
    size_t size = encoded_size(message);
    size_t header_size = frame_header_size(c->reader.kind);
    uint8_t *frame;

    if (c->closing || c->finishing || c->secure.state == SECURE_FAILED)
        return;
    if (c->queue.size > 0 || is_worth_sharing(c, size)) {
        enqueue(c, message, size);
        return;
    }
    frame = buffer_reserve(&c->output, header_size + size);
    encode_into(message, frame + header_size, size);
    frame_put_header(c->reader.kind, frame, size);
    c->output.size += header_size + size;
    count_unsent(c);
    connection_touch(c);
}

void connection_reserve(struct connection *c, size_t size) {
    buffer_reserve(&c->output, size);
    count_unsent(c);
}

uint8_t *connection_append(struct connection *c, size_t size) {
    uint8_t *data = buffer_reserve(&c->output, size);

    c->output.size += size;
    count_unsent(c);
    return data;
}

void connection_write(struct connection *c, struct bytes bytes) {
    memcpy(connection_append(c, bytes.size), bytes.data, bytes.size);
}

void connection_set_owner_output(struct connection *c, size_t size) {
    c->owner_output = size;
    count_unsent(c);
}

size_t connection_pending(const struct connection *c) {
    return c->queue.size + c->output.size + c->writing.size + secure_pending(c);
}

uint64_t connection_stalled_ms(struct connection *c) {
    size_t left = uv_stream_get_write_queue_size((uv_stream_t *)&c->tcp);
    uint64_t now = uv_now(c->network->loop);

    if (left == 0 || left < c->write_left) {
        c->write_left = left;
        c->write_seen = now;
    }
    return now - c->write_seen;
}

/* ---- beginning and end ---- */

static void on_linger(struct deadline *deadline) {
    connection_close(container_of(deadline, struct connection, linger));
}

void connection_init(struct connection *c, struct network *network,
                     const struct connection_events *events, enum frame_kind kind,
                     size_t frame_max) {
    *c = (struct connection){.network = network, .events = events};
    c->queue.pool = &network->pool;
    c->reader.kind = kind;
    c->reader.frame_max = frame_max;
    c->task.run = on_turn;
    c->linger.passed = on_linger;
    check(uv_tcp_init(network->loop, &c->tcp) == 0);
    c->tcp.data = c;
    LIST_INSERT_HEAD(&network->connections, c, entry);
    network_hold(network);
}

static int set_option(int fd, int option, unsigned value) {
    int number = (int)value;

    return setsockopt(fd, IPPROTO_TCP, option, &number, sizeof number) < 0 ? -errno : 0;
}

int connection_start(struct connection *c, enum connection_way way, unsigned dead_after_s) {
    enum { PROBES = 3 };
    unsigned interval = (dead_after_s + 2 * PROBES - 1) / (2 * PROBES);
    uv_os_fd_t fd;
    int r;

    r = uv_fileno((uv_handle_t *)&c->tcp, &fd);
    if (r == 0)
        r = uv_tcp_nodelay(&c->tcp, 1);
    if (r == 0)
        r = uv_tcp_keepalive(&c->tcp, 1, (dead_after_s + 1) / 2);
    if (r == 0)
        r = set_option(fd, TCP_KEEPINTVL, interval);
    if (r == 0)
        r = set_option(fd, TCP_KEEPCNT, PROBES);
    /* Keepalive says nothing while output waits to be acknowledged. */
    if (r == 0)
        r = set_option(fd, TCP_USER_TIMEOUT, c->may_stall ? 0 : dead_after_s * 1000);
    if (r == 0)
        r = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (r == 0 && way == CONNECTION_ACCEPTED)
        secure_accept(c);
    if (r == 0 && way == CONNECTION_DIALLED && c->network->rules.credentials)
        secure_dial(c);
    return r;
}

/* libuv cannot move a socket to another handle, so it is duplicated. */
int connection_take_over(struct connection *c, struct connection *from, unsigned dead_after_s) {
    uv_os_fd_t old;
    int fd, r = uv_fileno((uv_handle_t *)&from->tcp, &old);

    if (r < 0)
        return r;
    if (uv_stream_get_write_queue_size((uv_stream_t *)&from->tcp) > 0)
        return -EPROTO; /* the other side has not even read the handshake */
    fd = fcntl(old, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    r = uv_tcp_open(&c->tcp, fd);
    if (r < 0) {
        close(fd);
        return r;
    }
    r = connection_start(c, CONNECTION_TAKEN_OVER, dead_after_s);
    if (r < 0)
        return r;
    c->has_input = true; /* the former owner has seen the first input */
    c->received = from->received;
    c->sent = from->sent;
    secure_take_over(c, from);
    connection_touch(c);
    return 0;
}

void connection_deliver(struct connection *c, struct bytes input) {
    if (c->closing || c->finishing || c->paused || c->secure.refused)
        return;
    frame_reader_feed(&c->reader, input.data, input.size);
    deliver(c);
}

bool connection_wants_tls(const struct connection *c) {
    return c->secure.state != SECURE_PLAIN;
}

bool connection_is_secure(const struct connection *c) {
    return c->secure.answered;
}

const char *connection_peer_name(const struct connection *c) {
    return c->secure.tls && !c->network->rules.ignores_names ? tls_peer_name(c->secure.tls) : NULL;
}

static bool get_tcp_info(const struct connection *c, struct tcp_info *ret) {
    socklen_t size = sizeof *ret;
    uv_os_fd_t fd;

    return !c->closing && uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 &&
           getsockopt(fd, IPPROTO_TCP, TCP_INFO, ret, &size) == 0;
}

uint64_t connection_round_trip(const struct connection *c, uint64_t age_ms) {
    struct tcp_info info = {0};

    return get_tcp_info(c, &info) && info.tcpi_last_data_sent <= age_ms ? info.tcpi_rtt : 0;
}

/* TCP sends one congestion window per round trip. No more than one is allowed, because the round
 * trip of an idle link says nothing about its bandwidth. */
size_t connection_room(const struct connection *c, unsigned ms) {
    enum { ROOM_MIN = 4 * 1024 };
    struct tcp_info info = {0};
    uint64_t limit;
    uv_os_fd_t fd;
    int unsent;

    if (!get_tcp_info(c, &info) || uv_fileno((const uv_handle_t *)&c->tcp, &fd) < 0 ||
        ioctl(fd, SIOCOUTQNSD, &unsent) < 0)
        return SIZE_MAX;
    limit = (uint64_t)info.tcpi_snd_cwnd * info.tcpi_snd_mss;
    if (info.tcpi_rtt > ms * 1000)
        limit = limit * ms * 1000 / info.tcpi_rtt;
    limit = MAX(limit, ROOM_MIN);
    /* Small portions would cost more system calls and headers. */
    return (uint64_t)unsent > limit / 2 ? 0 : (size_t)(limit - (uint64_t)unsent);
}

bool connection_unanswered_for(const struct connection *c, unsigned ms) {
    enum { REPEATED = 2 };
    struct tcp_info info = {0};

    /* What could not even leave this machine, or finds no window, is probed for. */
    return get_tcp_info(c, &info) &&
           info.tcpi_last_ack_recv >= ms &&
           (info.tcpi_probes >= REPEATED ||
            (info.tcpi_unacked > 0 && info.tcpi_retransmits >= REPEATED));
}

bool connection_unanswered(const struct connection *c) {
    enum { SILENT_MS = 400 };

    return connection_unanswered_for(c, SILENT_MS);
}

void connection_finish(struct connection *c) {
    int r;

    if (c->closing || c->finishing)
        return;
    c->finishing = true;
    drop_input(c);
    deadline_start(c->network, &c->linger, LINGER_MS);
    connection_touch(c);
    if (!c->paused)
        return;
    r = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (r < 0)
        connection_close(c);
}

static void on_closed(uv_handle_t *handle) {
    struct connection *c = handle->data;
    struct network *network = c->network;

    buffer_deinit(&c->output);
    buffer_deinit(&c->writing);
    c->events->closed(c);
    network_release(network);
}

void connection_close(struct connection *c) {
    if (c->closing)
        return;
    c->closing = true;
    LIST_REMOVE(c, entry);
    deadline_stop(&c->linger);
    network_forget(c->network, &c->task);
    secure_close(c);
    send_queue_clear(&c->queue);
    drop_input(c);
    holder_assign(&c->holder, NULL);
    count_unsent(c);
    uv_close((uv_handle_t *)&c->tcp, on_closed);
}

void connection_close_all(struct network *network) {
    struct connection *connection;

    while ((connection = LIST_FIRST(&network->connections)))
        connection_close(connection);
}

int connection_peer_address(const struct connection *c, struct sockaddr_storage *ret) {
    struct sockaddr_storage address = {0};
    struct sockaddr_in ipv4 = {.sin_family = AF_INET};
    struct sockaddr_in6 ipv6;
    int r = uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&address, &(int){sizeof address});

    if (r < 0)
        return r;
    *ret = address;
    memcpy(&ipv6, &address, sizeof ipv6);
    if (address.ss_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&ipv6.sin6_addr))
        return 0;
    ipv4.sin_port = ipv6.sin6_port;
    memcpy(&ipv4.sin_addr, &ipv6.sin6_addr.s6_addr[12], sizeof ipv4.sin_addr);
    memcpy(ret, &ipv4, sizeof ipv4);
    return 0;
}

void connection_describe(const struct connection *c, char *text, size_t size) {
    struct sockaddr_storage address;

    if (connection_peer_address(c, &address) < 0 ||
        getnameinfo((struct sockaddr *)&address, sizeof address, text, (socklen_t)size, NULL, 0,
                    NI_NUMERICHOST) != 0)
        snprintf(text, size, "an unknown address");
}
