/* One TCP connection to a node: sends the frames of calls, and receives responses. */
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/varint.h"
#include "library/nodes/nodes.h"
#include "proto/receipts.h"

enum {
    PAUSE_MS = 100,
    FRAMES_AT_ONCE = 64,
    READ_SIZE = 64 * 1024,
    INPUT_KEPT_MAX = 1024 * 1024, /* a larger buffer is freed when it is empty */
};

/* ---- bytes ---- */

/* Writes to the connection. Returns the number of bytes accepted, or a negative errno. */
static ssize_t write_bytes(const struct connection *connection, struct iovec *pieces,
                           size_t count) {
    const struct msghdr message = {.msg_iov = pieces, .msg_iovlen = count};
    ssize_t n;

    if (connection->tls)
        return secure_write(connection->tls, connection->source.fd, pieces, count);
    n = sendmsg(connection->source.fd, &message, MSG_NOSIGNAL);
    return n < 0 ? -errno : n;
}

static size_t size_in_head(const uint8_t head[static 4]) {
    return (size_t)head[0] << 24 | (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
}

/* Returns how many bytes to read next: READ_SIZE, or more only to complete a large frame. Reading a
 * whole backlog of frames at once would hold up the program's event loop with their callbacks. */
static size_t size_to_read(const struct buffer *input) {
    size_t end = input->size >= 4 ? 4 + size_in_head(input->data) : 0;

    return end > input->size + READ_SIZE && end <= input->capacity ? end - input->size : READ_SIZE;
}

/* Appends input to *ret. Returns a positive number, 0 if the node has closed the connection, or a
 * negative errno. */
static ssize_t read_bytes(const struct connection *connection, struct buffer *ret) {
    uint8_t *end;
    ssize_t n;

    if (connection->tls)
        return secure_read(connection->tls, connection->source.fd, ret);
    end = buffer_reserve(ret, READ_SIZE);
    n = recv(connection->source.fd, end, size_to_read(ret), 0);
    if (n < 0)
        return -errno;
    ret->size += (size_t)n;
    return n;
}

static bool has_output(const struct connection *connection) {
    return (connection->tls && tls_output(connection->tls)->size > 0) ||
           (!connection_in_handshake(connection) && !list_empty(&connection->output));
}

/* ---- sending ---- */

/* put_varint() and put_field() write their bytes just before `end`, and return the new start. */
static uint8_t *put_varint(uint8_t *end, uint64_t value) {
    uint8_t bytes[VARINT_SIZE_MAX];
    size_t size = (size_t)(varint_put(bytes, value) - bytes);

    return memcpy(end - size, bytes, size);
}

static uint8_t *put_field(uint8_t *end, unsigned field, uint64_t value) {
    return value > 0 ? put_varint(put_varint(end, value), field << 3) : end;
}

static uint64_t timeout_for_node(const struct raftkv_pending *call) {
    uint64_t deadline = call->deadline, now = loop_now(),
             left = deadline > now ? deadline - now : 0;

    if (deadline == LOOP_NEVER)
        return 0; /* the node's default */
    left -= MIN(line_allowance(&call->connection->line), left / 2);
    left -= answer_margin(left);
    if (left > REQUEST_TIMEOUT_MAX_MS)
        return REQUEST_TIMEOUT_MAX_MS;
    return left ? left : 1;
}

/* Writes the fields that change with each try. Protobuf allows fields in any order. */
static void write_head(struct raftkv_pending *call) {
    uint8_t *body = call->frame + FRAME_HEAD_MAX, *at = body;
    size_t size;

    if (call->field)
        at = put_varint(put_varint(at, call->size), call->field << 3 | 2); /* length-delimited */
    if (call->session) {
        at = put_field(at, 6, call->answered);
        at = put_field(at, 5, call->number);
        at = put_field(at, 4, call->session);
    }
    at = put_field(at, 2, timeout_for_node(call));
    at = put_field(at, 1, call->id);
    if (call->size >= RECEIPT_REQUEST_MIN)
        at = memcpy(at - RECEIPT_MARK_SIZE, RECEIPT_MARK, RECEIPT_MARK_SIZE);
    size = (size_t)(body - at) + call->size;
    at -= 4;
    for (int i = 0; i < 4; i++)
        at[i] = (uint8_t)(size >> (24 - 8 * i));
    call->begin = (size_t)(at - call->frame);
}

void connection_send_call(struct connection *connection, struct raftkv_pending *call) {
    call->connection = connection;
    if (call->hooks->sending)
        call->hooks->sending(call);
    call_allow_for(call, &connection->line);
    call->id = connection->next_id++;
    call->sent_at = loop_now();
    write_head(call);
    call_move(call, &connection->output);
}

struct raftkv_pending *connection_ask(struct connection *connection,
                                      const Raftkv__V1__Request *request, uint32_t timeout_ms,
                                      struct receiver receiver) {
    struct raftkv_pending *call =
        client_call_new(connection->client, request, timeout_ms, receiver);

    call->retry = RETRY_NEVER;
    if (call->deadline != LOOP_NEVER)
        call_set_deadline(call, call->deadline + line_allowance(&connection->line));
    connection_send_call(connection, call);
    return call;
}

struct raftkv_pending *connection_ask_for_leader(struct connection *connection, call_taker take) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;

    return connection_ask(connection, REQUEST_OF(VERIFY_LEADER, verify_leader, &body),
                          LEADER_QUESTION_MS, (struct receiver){.take = take, .data = connection});
}

static size_t frame_size(const struct raftkv_pending *call) {
    return FRAME_HEAD_MAX - call->begin + call->size;
}

/* Moves fully written calls to the lists that wait for responses. */
static void take_written(struct connection *connection, size_t size) {
    struct raftkv_pending *call;

    size += connection->written;
    connection->written = 0;
    while ((call = calls_first(&connection->output)) && size >= frame_size(call)) {
        size -= frame_size(call);
        if (call->is_rest) {
            call_free(call);
            continue;
        }
        call_move(call, call->streams ? &connection->watches : &connection->sent);
        list_append(&connection->buckets[call->id % BUCKETS], &call->bucket);
        call->in_bucket = true;
    }
    connection->written = size;
}

static void set_blocked(struct connection *connection, bool blocked) {
    if (connection->blocked == blocked)
        return;
    connection->blocked = blocked;
    loop_change(&connection->client->loop, &connection->source,
                blocked ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

static void fail(struct connection *connection, enum connect_fault fault, const char *what,
                 const char *reason) {
    struct failure failure = {0};

    failure_set(&failure, ERROR_UNAVAILABLE, "%s %s.%s%s", connection->address, what,
                reason ? " " : "", reason ? reason : "");
    failure.fault = fault;
    client_lost(connection, &failure, false);
}

static void fail_tls(struct connection *connection, enum connect_fault fault, const char *reason) {
    struct failure failure = {0};

    failure_set(&failure, ERROR_UNAVAILABLE, "%s: no TLS: %s.", connection->address, reason);
    failure.fault = fault;
    client_lost(connection, &failure, tls_is_refused(connection->tls));
}

static void refuse_answer(struct connection *connection, const char *reason) {
    fail(connection, CONNECT_INVALID_RESPONSE, "sent an invalid response", reason);
}

/* Fills `pieces` with the unsent parts of the frames that can be written now. Returns their
 * number. */
static size_t gather(const struct connection *connection,
                     struct iovec pieces[static FRAMES_AT_ONCE]) {
    size_t count = 0, skip = connection->written;

    if (connection_in_handshake(connection))
        return 0;
    LIST_EACH (const struct raftkv_pending, call, &connection->output, entry) {
        pieces[count++] = (struct iovec){call->frame + call->begin + skip, frame_size(call) - skip};
        skip = 0;
        if (count == FRAMES_AT_ONCE)
            break;
    }
    return count;
}

void connection_flush(struct connection *connection) {
    while (!connection->blocked && has_output(connection)) {
        struct iovec pieces[FRAMES_AT_ONCE];
        ssize_t n = write_bytes(connection, pieces, gather(connection, pieces));

        if (n >= 0) {
            take_written(connection, (size_t)n);
        } else if (n == -EAGAIN) {
            set_blocked(connection, true);
        } else if (n != -EINTR) {
            /* Pending responses must still be read before the connection is closed. */
            connection->blocked = true;
        }
    }
}

/* ---- receiving ---- */

static struct raftkv_pending *find(struct connection *connection, uint64_t id) {
    LIST_EACH (struct raftkv_pending, call, &connection->buckets[id % BUCKETS], bucket)
        if (call->id == id)
            return call;
    return NULL;
}

/* Handles a response with id 0, which a node sends before it closes the connection. */
static void take_last_word(struct connection *connection, const Raftkv__V1__Response *response) {
    struct raftkv_pending *last = LIST_BACK(struct raftkv_pending, &connection->sent, entry);
    struct failure failure;

    if (!response->error) {
        refuse_answer(connection, "It has no request id.");
        return;
    }
    failure_of(&failure, response->error);
    /* An overloaded node has not executed the last request. */
    if (failure.code == ERROR_BUSY && connection->written == 0 && last)
        call_lost(last, &failure, true);
    client_lost(connection, &failure,
                response->error->nothing_happened ||
                    (failure.code == ERROR_UNAVAILABLE && !failure.outcome_unknown));
}

struct tcp_info connection_tcp_info(const struct connection *connection) {
    struct tcp_info info = {0};

    getsockopt(connection->source.fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    return info;
}

int connection_queued(const struct connection *connection, unsigned long queue) {
    int size = 0;

    return ioctl(connection->source.fd, queue, &size) < 0 ? 0 : size;
}

/* Returns when the last data reached this machine. The program may have been busy since, and that
 * time is no part of the round trip. */
static uint64_t arrival(const struct connection *connection) {
    return loop_now() - connection_tcp_info(connection).tcpi_last_data_recv;
}

/* The time of arrival is known only for the response that `is_last`. */
static void note_answer(struct connection *connection, const struct raftkv_pending *call,
                        bool is_last) {
    bool is_prompt =
        is_last && call->kind == RAFTKV__V1__REQUEST__BODY_MEMBERS && call->retry == RETRY_NEVER;

    line_note_answer(&connection->line, call->sent_at, is_prompt,
                     is_prompt ? arrival(connection) : connection->heard);
    if (call->size >= RECEIPT_REQUEST_MIN)
        connection->line.upload = (struct line_transfer){0};
}

/* Returns whether the response was expected as a late answer, and has been consumed. */
static bool take_late(struct connection *connection, Raftkv__V1__Response *response) {
    struct late_answer *late = late_find(connection, response->id);

    if (!late || response->body_case == RAFTKV__V1__RESPONSE__BODY_PROGRESS)
        return false;
    late_forget(late);
    late->take(late, connection, response);
    return true;
}

static void take_response(struct connection *connection, const uint8_t *data, size_t size) {
    const char *reason;
    Raftkv__V1__Response *response = response_unpack(data, size, &reason);
    struct raftkv_pending *call;

    if (!response) {
        refuse_answer(connection, reason);
        return;
    }
    if (response->n_replaced_clusters > 0)
        replaced_learn(connection, response);
    call = find(connection, response->id);
    if (call)
        note_answer(connection, call,
                    data + size == connection->input.data + connection->input.size);
    if (call ? call_answered(call, response) : take_late(connection, response))
        return;
    if (call)
        refuse_answer(connection, "It does not match the request.");
    else if (response->id == 0)
        take_last_word(connection, response);
    else if (response->id == RECEIPT_ID)
        line_note_receipt(&connection->line, connection->heard);
    /* Any other response is for a call that has already ended. */
    response_release(response);
}

/* Handles complete frames. A callback may close the connection. */
static void take_frames(struct connection *connection) {
    struct buffer *input = &connection->input;
    size_t taken = 0;

    while (connection->source.fd >= 0 && input->size - taken >= 4) {
        size_t size = size_in_head(input->data + taken);

        if (size > CLIENT_FRAME_SIZE_MAX) {
            refuse_answer(connection, NULL);
            return;
        }
        if (input->size - taken - 4 < size) {
            buffer_reserve(input, size);
            break;
        }
        connection->line.download = (struct line_transfer){0};
        take_response(connection, input->data + taken + 4, size);
        taken += 4 + size;
    }
    buffer_consume(input, taken);
    if (input->size > 0)
        line_note_part(&connection->line, connection->heard);
    if (input->size == 0 && input->capacity > INPUT_KEPT_MAX)
        buffer_deinit(input);
}

bool connection_receive(struct connection *connection) {
    bool was_in_handshake = connection_in_handshake(connection);
    ssize_t n = read_bytes(connection, &connection->input);

    if (n > 0) {
        connection->heard = loop_now();
        if (was_in_handshake)
            line_note_handshake(&connection->line, connection->received == 0, arrival(connection));
        connection->received += (uint64_t)n;
        take_frames(connection);
    } else if (n == -EPROTO && connection->tls) {
        connection->stage = tls_is_out_of_date(connection->tls) ? STAGE_LOCAL : STAGE_TLS;
        fail_tls(connection, tls_fault(connection->tls), tls_reason(connection->tls));
    } else if (n != -EAGAIN && n != -EINTR && connection_in_handshake(connection)) {
        fail_tls(connection, CONNECT_FAULT_NONE, "the connection was closed during the handshake");
    } else if (n != -EAGAIN && n != -EINTR) {
        fail(connection, CONNECT_CLOSED, "closed the connection before it answered", NULL);
    } else {
        return false;
    }
    return true;
}

void connection_refresh(struct connection *connection) {
    if (list_empty(&connection->sent) && loop_now() - connection->heard >= PAUSE_MS)
        connection_receive(connection);
}

void connection_prepare_close(struct connection *connection) {
    /* not connection->input, which is in use during a callback */
    struct buffer unread = BUFFER_NULL;

    connection_flush(connection);
    while (read_bytes(connection, &unread) > 0)
        unread.size = 0;
    buffer_deinit(&unread);
}

static void on_ready(struct source *source, uint32_t events) {
    struct connection *connection = container_of(source, struct connection, source);

    if (events & EPOLLOUT) {
        connection->heard = loop_now();
        set_blocked(connection, false);
    }
    if (events & ~(uint32_t)EPOLLOUT)
        connection_receive(connection);
}

/* ---- lifetime ---- */

void connection_probe_machine(const struct connection *connection, bool enabled) {
    const int interval_s = 2, limit_ms = enabled ? 5000 : 0, fd = connection->source.fd;

    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &interval_s, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){enabled}, sizeof(int));
}

struct connection *connection_new(struct raftkv_client *client, int fd, const char *address,
                                  bool can_wait, struct failure *failure) {
    struct connection *connection = xcalloc(1, sizeof *connection);
    int r;

    connection->source = (struct source){.fd = fd, .ready = on_ready};
    r = secure_begin(&connection->tls, &client->files, address, can_wait, failure);
    /* If the TLS files have worked before, treat the error as temporary. They are probably being
     * replaced, or getting a new owner. */
    if (r != 0 && client->answered_at > 0)
        failure->code = ERROR_UNAVAILABLE;
    if (r == 0 && loop_add(&client->loop, &connection->source, EPOLLIN) < 0)
        r = failure_set(failure, ERROR_UNAVAILABLE,
                        "%s: The connection cannot be added to the epoll set.", address);
    if (r != 0) {
        close(fd);
        tls_free(connection->tls);
        free(connection);
        return NULL;
    }
    connection->client = client;
    connection->stage = STAGE_ANSWER;
    connection->address = xstrdup(address);
    list_init(&connection->output);
    list_init(&connection->sent);
    list_init(&connection->watches);
    for (size_t i = 0; i < BUCKETS; i++)
        list_init(&connection->buckets[i]);
    list_init(&connection->late_answers);
    connection->next_id = 1; /* id 0 is for errors about the connection itself */
    connection->heard = connection->checked_at = connection->line.opened_at = loop_now();
    return connection;
}

void connection_free(struct connection *connection) {
    loop_close(&connection->client->loop, &connection->source);
    late_forget_all(connection);
    buffer_deinit(&connection->input);
    tls_free(connection->tls);
    free(connection->address);
    free(connection);
}
