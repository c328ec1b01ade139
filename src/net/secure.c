#include "net/secure.h"

#include <poll.h>
#include <sys/ioctl.h>

#include "base/check.h"
#include "base/limits.h"
#include "net/connection.h"
#include "net/recheck.h"

enum {
    READ_SIZE = 4096,           /* bytes per read until the handshake is complete */
    SLICE_NS = 5 * 1000 * 1000, /* time for handshakes in one turn of the loop */
    SLOW_MS = 1000,             /* a younger handshake is never evicted */
    QUIET_TURNS = 2,            /* turns without input after which the loop counts as idle */
    PATIENT_SLICES = 8,         /* under load, the queue `patient` runs once in this many slices */
};

#define NEEDS_TLS "the connection is plain, and this port requires TLS"

/* ---- limits on handshakes ---- */

static void leave_queue(struct secure *secure) {
    if (secure->queue)
        TAILQ_REMOVE(secure->queue, secure, queue_entry);
    secure->queue = NULL;
}

static void stop_counting(struct connection *c) {
    struct handshakes *handshakes = &c->network->handshakes;

    leave_queue(&c->secure);
    if (!c->secure.counted)
        return;
    c->secure.counted = false;
    TAILQ_REMOVE(&handshakes->under_way, &c->secure, entry);
    if (--handshakes->count == 0)
        deadline_stop(&handshakes->deadline);
}

/* Marks the connection as refused. Notifies the owner, unless the owner is already closing the
 * connection. `reason` must be a static string. */
static void refuse(struct connection *c, const char *reason) {
    stop_counting(c);
    c->secure.refused = true;
    if (!c->finishing)
        c->events->refused(c, reason);
}

/* Closes at once, without waiting for the other side to read pending output. */
static void give_up(struct secure *secure, const char *reason) {
    struct connection *c = container_of(secure, struct connection, secure);

    secure->state = SECURE_FAILED;
    refuse(c, reason);
    connection_close(c);
}

static void on_deadline(struct deadline *deadline) {
    struct handshakes *handshakes = container_of(deadline, struct handshakes, deadline);
    struct network *network = container_of(handshakes, struct network, handshakes);
    uint64_t now = uv_now(network->loop);
    struct secure *first;

    while ((first = TAILQ_FIRST(&handshakes->under_way)) &&
           now - first->since >= HANDSHAKE_TIMEOUT_MS)
        give_up(first, "the TLS handshake timed out");
    if (first)
        deadline_start(network, deadline, first->since + HANDSHAKE_TIMEOUT_MS - now);
}

static bool has_input(struct secure *secure) {
    const struct connection *c = container_of(secure, struct connection, secure);
    uv_os_fd_t fd;
    int unread;

    return secure->waiting.size > 0 || (uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 &&
                                        ioctl(fd, FIONREAD, &unread) == 0 && unread > 0);
}

/* If there are too many handshakes, evicts the oldest, but only if it is waiting for the other
 * side. When all clients of a failed node reconnect at once, their handshakes are waiting for this
 * node, so none is evicted. */
static void evict_oldest_handshake(struct handshakes *handshakes, uint64_t now) {
    struct secure *oldest = TAILQ_FIRST(&handshakes->under_way);

    if (handshakes->count > handshakes->max && now - oldest->since >= SLOW_MS && !has_input(oldest))
        give_up(oldest, "too many TLS handshakes are in progress, and this is the oldest");
}

static void start_counting(struct connection *c) {
    struct handshakes *handshakes = &c->network->handshakes;
    uint64_t now = uv_now(c->network->loop);

    if (c->secure.counted)
        return;
    c->secure.counted = true;
    c->secure.since = now;
    TAILQ_INSERT_TAIL(&handshakes->under_way, &c->secure, entry);
    if (++handshakes->count == 1)
        deadline_start(c->network, &handshakes->deadline, HANDSHAKE_TIMEOUT_MS);
    evict_oldest_handshake(handshakes, now);
}

/* ---- scheduling handshakes ---- */

static bool has_event(int fd, short event) {
    return poll(&(struct pollfd){.fd = fd, .events = event}, 1, 0) > 0;
}

/* Whether the client has closed its side before this node has sent anything. Such a client can
 * never finish the handshake. A client that closes later may already have finished it, and sent a
 * request or an alert. */
static bool is_abandoned(const struct connection *c) {
    uv_os_fd_t fd;

    return c->sent == 0 && uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 &&
           has_event(fd, POLLRDHUP);
}

static void step(struct secure *secure) {
    struct connection *c = container_of(secure, struct connection, secure);

    leave_queue(secure);
    if (is_abandoned(c)) {
        connection_end(c, UV_ECONNRESET);
        return;
    }
    start_counting(c);
    secure->has_turn = true;
    connection_receive_waiting(c);
    secure->has_turn = false;
}

/* Runs handshake steps from `queue` until the time `end`. Runs at least one step, so that no queue
 * can starve another. */
static void run_queue(struct handshake_queue *queue, uint64_t end) {
    while (!TAILQ_EMPTY(queue)) {
        step(TAILQ_FIRST(queue));
        if (uv_hrtime() >= end)
            return;
    }
}

/* Whether handshakes must wait for the loop's other work. They always wait for one turn. If the
 * loop stays busy, they wait for as long as their last slice took. */
static bool must_yield(struct network *network) {
    struct handshakes *handshakes = &network->handshakes;

    if (uv_hrtime() >= handshakes->yield_until)
        return !handshakes->has_yielded;
    if (has_event(uv_backend_fd(network->loop), POLLIN))
        handshakes->quiet_turns = 0;
    else
        handshakes->quiet_turns++;
    return handshakes->quiet_turns < QUIET_TURNS;
}

/* Runs queued handshake steps for one slice of time. Handshakes in progress go before new ones.
 * Otherwise all handshakes would begin, and many would time out half done. */
static void run_slice(struct handshakes *handshakes) {
    uint64_t start = uv_hrtime(), end;

    run_queue(&handshakes->continuing, start + SLICE_NS);
    run_queue(&handshakes->starting, start + SLICE_NS);
    if (uv_hrtime() < start + SLICE_NS || ++handshakes->slices % PATIENT_SLICES == 0)
        run_queue(&handshakes->patient, start + SLICE_NS);
    end = uv_hrtime();
    handshakes->yield_until = end + (end - start);
    handshakes->quiet_turns = 0;
}

static void on_handshake_turn(struct turn_task *task) {
    struct network *network = container_of(task, struct network, handshakes.task);
    struct handshakes *handshakes = &network->handshakes;

    handshakes->has_yielded = must_yield(network);
    if (!handshakes->has_yielded)
        run_slice(handshakes);
    if (!TAILQ_EMPTY(&handshakes->starting) || !TAILQ_EMPTY(&handshakes->continuing) ||
        !TAILQ_EMPTY(&handshakes->patient))
        network_at_turn_end(network, task);
}

/* If the input belongs to an incoming handshake and has to wait for a slice, queues the handshake
 * and returns true. */
static bool defer_step(struct connection *c, const uint8_t *data, size_t size) {
    struct handshakes *handshakes = &c->network->handshakes;
    struct secure *secure = &c->secure;

    if (secure->queue)
        return true;
    if (!secure->counted || secure->has_turn)
        return false;
    if (secure->tls) {
        secure->queue = &handshakes->continuing;
    } else {
        stop_counting(c); /* the time in the queue is not the other side's fault */
        secure->queue =
            tls_hello_can_wait(data, size) ? &handshakes->patient : &handshakes->starting;
    }
    TAILQ_INSERT_TAIL(secure->queue, secure, queue_entry);
    network_at_turn_end(c->network, &handshakes->task);
    return true;
}

void secure_network_init(struct network *network, size_t handshakes_max) {
    TAILQ_INIT(&network->handshakes.under_way);
    TAILQ_INIT(&network->handshakes.starting);
    TAILQ_INIT(&network->handshakes.continuing);
    TAILQ_INIT(&network->handshakes.patient);
    network->handshakes.task.run = on_handshake_turn;
    network->handshakes.max = handshakes_max;
    network->handshakes.deadline.passed = on_deadline;
}

/* ---- opening and closing ---- */

bool secure_guards(const struct secure_rules *rules, struct schemes schemes) {
    if (!rules->guards_plain)
        return false;
    return schemes.http ? !rules->exempts_http : !rules->credentials;
}

enum socket_owner secure_find_owner(const struct connection *c) {
    uv_os_fd_t fd;

    return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 ? socket_owner_of_peer(fd)
                                                             : SOCKET_OWNER_GONE;
}

void secure_accept(struct connection *c) {
    const struct secure_rules *rules = &c->network->rules;
    struct schemes schemes = c->network->accepting;

    check(rules->credentials || !schemes.https);
    if (secure_guards(rules, schemes))
        c->secure.owner = secure_find_owner(c);
    if (!rules->credentials || (schemes.http && !schemes.https))
        return;
    c->secure.state = SECURE_UNDECIDED;
    c->secure.needs_tls = schemes.https ? !schemes.http : !rules->plain_too;
    /* Limit the time for the handshake only if TLS is required. A plain client may stay silent
     * indefinitely. */
    if (c->secure.needs_tls)
        start_counting(c);
}

void secure_dial(struct connection *c) {
    const struct secure_rules *rules = &c->network->rules;
    const struct tls_options options = {.role = rules->nodes ? TLS_DIALS_NODE : TLS_DIALS_HOST,
                                        .host = TAKE(c->secure.host)};

    c->secure.state = SECURE_GREETING;
    c->secure.tls = tls_new(rules->outgoing ?: rules->credentials, &options);
    connection_touch(c);
}

void secure_take_over(struct connection *c, struct connection *from) {
    c->secure.state = from->secure.state;
    c->secure.answered = from->secure.answered;
    c->secure.owner = from->secure.owner;
    c->secure.tls = TAKE(from->secure.tls);
    if (from->secure.recheck != RECHECK_NONE)
        c->secure.recheck = RECHECK_AFTER_HANDSHAKE;
    if (from->secure.refused)
        refuse(c, NEEDS_TLS);
    else
        recheck_after_handshake(c);
}

void secure_close(struct connection *c) {
    stop_counting(c);
    recheck_cancel(c);
    c->secure.tls = tls_free(c->secure.tls);
    buffer_deinit(&c->secure.waiting);
}

/* ---- receiving ---- */

/* Chooses between TLS and plain by the first byte received. */
static void decide(struct connection *c, uint8_t first) {
    c->secure.first_byte = first;
    if (tls_begins_with(first)) {
        c->secure.state = SECURE_GREETING;
        c->secure.owner = SOCKET_OWNER_TRUSTED; /* the rules of TLS decide instead */
        start_counting(c);
        return;
    }
    c->secure.state = SECURE_PLAIN;
    stop_counting(c);
    connection_touch(c); /* pending output may have waited for this decision */
    if (c->secure.needs_tls)
        refuse(c, NEEDS_TLS);
}

static struct tls *new_tls(const struct connection *c) {
    const struct network *network = c->network;
    const struct secure_rules *rules = &network->rules;
    struct tls_options options = {.role = rules->nodes ? TLS_ACCEPTS_NODE : TLS_ACCEPTS_CLIENT,
                                  .demand = rules->demand,
                                  .http = network->carries_http,
                                  .admits_guests = c->secure.admits_guests};

    return tls_new(rules->credentials, &options);
}

enum secure_result secure_receive(struct connection *c, const uint8_t **data, size_t *size) {
    struct secure *secure = &c->secure;
    struct buffer *plain = &c->network->plain;
    enum tls_result result;

    if (secure->state == SECURE_UNDECIDED)
        decide(c, **data);
    if (secure->refused)
        return SECURE_NOTHING;
    if (secure->state == SECURE_PLAIN)
        return SECURE_DATA;
    secure->answered = secure->answered || tls_begins_with(**data);
    if (defer_step(c, *data, *size)) {
        buffer_append(&secure->waiting, *data, *size);
        return SECURE_NOTHING;
    }
    if (!secure->tls)
        secure->tls = new_tls(c);
    plain->size = 0;
    result = tls_receive(secure->tls, *data, *size, plain);
    connection_touch(c);
    if (result == TLS_FAILED) {
        secure->state = SECURE_FAILED;
        buffer_deinit(&c->output);
        send_queue_clear(&c->queue);
        refuse(c, tls_reason(secure->tls));
        return SECURE_NOTHING;
    }
    if (secure->state == SECURE_GREETING && tls_is_open(secure->tls)) {
        secure->state = SECURE_OPEN;
        stop_counting(c);
        if (!recheck_after_handshake(c))
            return SECURE_NOTHING;
        if (!c->finishing && tls_is_guest(secure->tls))
            c->events->guest(c);
    }
    *data = plain->data;
    *size = plain->size;
    return result == TLS_ENDED ? SECURE_END : SECURE_DATA;
}

size_t secure_read_size(const struct connection *c, size_t size) {
    bool is_known = c->secure.state == SECURE_PLAIN || c->secure.state == SECURE_OPEN;

    return is_known || size < READ_SIZE ? size : READ_SIZE;
}

/* ---- sending ---- */

struct buffer secure_take_output(struct connection *c) {
    struct tls *tls = c->secure.tls;
    struct buffer *from = tls ? tls_output(tls) : &c->output;
    struct buffer output;

    if (c->secure.state != SECURE_PLAIN && !tls)
        return BUFFER_NULL; /* no input has been examined yet */
    if (tls && tls_is_open(tls)) {
        tls_seal(tls, c->output.data, c->output.size);
        buffer_deinit(&c->output);
        if (c->finishing && c->queue.size == 0)
            tls_end(tls);
    }
    output = *from;
    *from = BUFFER_NULL;
    return output;
}

size_t secure_pending(const struct connection *c) {
    return c->secure.tls ? tls_output(c->secure.tls)->size : 0;
}

size_t secure_memory(const struct connection *c) {
    return c->secure.tls ? tls_memory(c->secure.tls) : 0;
}
