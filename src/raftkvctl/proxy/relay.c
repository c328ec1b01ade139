#include "raftkvctl/proxy/relay.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/proxy_greeting.h"

enum {
    READ_SIZE = 32 * 1024,
    FRAME_LENGTH_SIZE = 4,
    REFUSAL_SIZE_MAX = 4096,
};

/* ---- one side ---- */

static struct buffer *output_of(struct relay_side *side) {
    struct relay *relay = side->relay;

    return side == &relay->member && relay->tls ? tls_output(relay->tls) : &side->output;
}

/* A socket without events leaves the set, because epoll would keep reporting its hang-up. */
static int poll_for(struct relay_side *side, uint32_t events) {
    const int operation = !events ? EPOLL_CTL_DEL : side->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    struct epoll_event event = {.events = events, .data.ptr = side};

    if (events == side->events)
        return 0;
    if (epoll_ctl(side->relay->epoll, operation, side->fd, &event) < 0)
        return -errno;
    side->events = events;
    return 0;
}

static void close_side(struct relay_side *side) {
    (void)poll_for(side, 0);
    if (side->fd >= 0)
        close(side->fd);
    buffer_deinit(&side->output);
    *side = (struct relay_side){.relay = side->relay, .fd = -1};
}

/* Returns 0 or a negative errno. After an error, the output is dropped. */
static int send_output(struct relay_side *side) {
    struct buffer *output = output_of(side);
    const ssize_t n = output->size ? send(side->fd, output->data, output->size, MSG_NOSIGNAL) : 0;
    const int r = n < 0 && errno != EAGAIN ? -errno : 0;

    if (r < 0 || (size_t)n == output->size)
        buffer_deinit(output);
    else if (n > 0)
        buffer_consume(output, (size_t)n);
    return r;
}

static void add_for_member(struct relay *relay, const void *data, size_t size) {
    if (relay->tls)
        tls_seal(relay->tls, data, size);
    else
        buffer_append(&relay->member.output, data, size);
}

/* Reads once, and adds the result to the other side's output. Returns 0 or a negative errno. */
static int receive(struct relay_side *side) {
    static uint8_t data[READ_SIZE];
    struct relay *relay = side->relay;
    const ssize_t n = recv(side->fd, data, sizeof data, 0);

    if (n < 0)
        return errno == EAGAIN ? 0 : -errno;
    if (n == 0)
        side->has_ended = true;
    else if (side == &relay->program)
        add_for_member(relay, data, (size_t)n);
    else if (!relay->tls)
        buffer_append(&relay->program.output, data, (size_t)n);
    else
        side->has_ended =
            tls_receive(relay->tls, data, (size_t)n, &relay->program.output) != TLS_GOES_ON;
    return 0;
}

static bool can_send_to_member(const struct relay *relay) {
    return !relay->tls || tls_is_open(relay->tls);
}

/* ---- until the member has accepted ---- */

static enum relay_result report_old_member(struct failure *failure) {
    failure_set(failure, ERROR_UNSUPPORTED,
                "This member is too old for the proxy. Upgrade it to raftkv 0.14.0 or later.");
    return RELAY_DECLINED;
}

/* Reads the error with which a client port has closed the connection. */
static enum relay_result read_refusal(struct bytes answer, struct failure *failure) {
    Raftkv__V1__Response *response = NULL;
    enum relay_result result = RELAY_FAILED;
    const char *reason;
    uint32_t size;

    if (answer.size < FRAME_LENGTH_SIZE)
        return RELAY_CONTINUES;
    memcpy(&size, answer.data, sizeof size);
    size = be32toh(size);
    if (size <= REFUSAL_SIZE_MAX && answer.size < FRAME_LENGTH_SIZE + (size_t)size)
        return RELAY_CONTINUES;
    if (size <= REFUSAL_SIZE_MAX)
        response = response_unpack(answer.data + FRAME_LENGTH_SIZE, size, &reason);
    if (!response || !response->error)
        failure_set(failure, ERROR_UNAVAILABLE, "The member sent an invalid response.");
    else if ((int)response->error->code == ERROR_TOO_LARGE)
        result = report_old_member(failure);
    else
        failure_set(failure,
                    (int)response->error->code == ERROR_UNAUTHENTICATED ? ERROR_UNAUTHENTICATED
                                                                        : ERROR_UNAVAILABLE,
                    "%s", response->error->message);
    response_release(response);
    return result;
}

/* The member's answer has been collected in the program's output, but is never sent there. */
static enum relay_result read_answer(struct relay *relay, struct failure *failure) {
    struct buffer *answer = &relay->program.output;

    if (answer->size == 0)
        return RELAY_CONTINUES;
    switch (answer->data[0]) {
    case PROXY_ACCEPTED:
        buffer_consume(answer, 1);
        relay->state = RELAY_OPEN;
        return RELAY_ACCEPTED;
    case PROXY_DECLINED:
        failure_set(failure, ERROR_UNAVAILABLE, "This member cannot serve all calls at present.");
        return RELAY_DECLINED;
    case 0:
        return read_refusal(buffer_bytes(answer), failure);
    default: /* an HTTP error, from a member with ClientsOnEtcdPort=yes */
        return report_old_member(failure);
    }
}

static enum relay_result greet(struct relay *relay, struct failure *failure) {
    struct relay_side *member = &relay->member;
    int r = receive(member);
    const enum relay_result result = read_answer(relay, failure);

    if (result != RELAY_CONTINUES)
        return result;
    if (relay->state == RELAY_DIALING && can_send_to_member(relay)) {
        _cleanup_free_ char *greeting = xasprintf("%c%s\n", PROXY_GREETING, relay->url);

        add_for_member(relay, greeting, strlen(greeting));
        relay->state = RELAY_GREETING;
    }
    if (r == 0)
        r = send_output(member);
    if (r == 0)
        r = poll_for(member, EPOLLIN | (output_of(member)->size ? EPOLLOUT : 0));
    if (relay->tls && tls_has_failed(relay->tls))
        failure_set(failure, ERROR_UNAVAILABLE, "No TLS: %s.", tls_reason(relay->tls));
    else if (r < 0 || member->has_ended)
        failure_set(failure, ERROR_UNAVAILABLE, "%s.",
                    r < 0 ? strerror(-r) : "The member closed the connection");
    else
        return RELAY_CONTINUES;
    return RELAY_FAILED;
}

/* ---- an open relay ---- */

/* Passes the end of one direction on, once all its bytes are sent. Returns whether it has done so
 * in this call. */
static bool pass_end(const struct relay_side *from, struct relay_side *to) {
    if (!from->has_ended || to->is_shut || output_of(to)->size > 0)
        return false;
    shutdown(to->fd, SHUT_WR);
    to->is_shut = true;
    return true;
}

static uint32_t wanted_events(struct relay_side *side, struct relay_side *other, bool may_read) {
    const bool reads = may_read && !side->has_ended && output_of(other)->size == 0;

    return (reads ? EPOLLIN : 0) | (output_of(side)->size ? EPOLLOUT : 0);
}

static int poll_both(struct relay *relay) {
    struct relay_side *program = &relay->program, *member = &relay->member;

    return poll_for(program, wanted_events(program, member, can_send_to_member(relay)))
               ?: poll_for(member, wanted_events(member, program, true));
}

static enum relay_result copy(struct relay_side *side, uint32_t events) {
    struct relay *relay = side->relay;
    struct relay_side *program = &relay->program, *member = &relay->member;
    bool is_drained;

    if ((side->events & EPOLLIN) && (events & ~(uint32_t)EPOLLOUT) && receive(side) < 0)
        return RELAY_ENDED;
    /* A member that takes no more may have sent a last response, which is still to be read. */
    (void)send_output(member);
    if (send_output(program) < 0 || (relay->tls && tls_has_failed(relay->tls)))
        return RELAY_ENDED;
    pass_end(program, member);
    is_drained = pass_end(member, program);
    if ((program->is_shut && program->has_ended) || poll_both(relay) < 0)
        return RELAY_ENDED;
    return is_drained ? RELAY_DRAINED : RELAY_CONTINUES;
}

enum relay_result relay_step(struct relay_side *side, uint32_t events, struct failure *failure) {
    struct relay *relay = side->relay;
    enum relay_result result;

    if (relay->state == RELAY_WAITING)
        return RELAY_CONTINUES;
    if (relay->state == RELAY_OPEN)
        return copy(side, events);
    result = greet(relay, failure);
    if (result == RELAY_FAILED || result == RELAY_DECLINED)
        relay_hang_up(relay);
    if (result == RELAY_ACCEPTED && relay->program.fd >= 0 && copy(side, 0) != RELAY_CONTINUES)
        return RELAY_ENDED;
    return result;
}

/* ---- lifetime ---- */

struct relay *relay_new(int epoll, int fd, const char *url) {
    struct relay *relay = xmalloc(sizeof *relay);

    *relay = (struct relay){.program = {.relay = relay, .fd = fd},
                            .member = {.relay = relay, .fd = -1},
                            .epoll = epoll,
                            .url = url};
    list_init(&relay->link);
    return relay;
}

int relay_dial(struct relay *relay, struct raftkv_client *client, struct failure *failure) {
    int r = client_dial_again(client, &relay->member.fd, &relay->tls, failure);

    if (r != 0)
        return r;
    relay->state = RELAY_DIALING;
    r = poll_for(&relay->member, EPOLLOUT);
    if (r == 0)
        return 0;
    relay_hang_up(relay);
    return failure_set(failure, ERROR_UNAVAILABLE, "%s.", strerror(-r));
}

void relay_hang_up(struct relay *relay) {
    close_side(&relay->member);
    relay->tls = tls_free(relay->tls);
    buffer_deinit(&relay->program.output);
    relay->state = RELAY_WAITING;
}

void relay_close(struct relay *relay) {
    relay_hang_up(relay);
    close_side(&relay->program);
}
