/* The transport over TCP: which endpoint to try, and when it is safe to try another one. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/address.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"
#include "client/stream.h"
#include "client/transport.h"

enum {
    REDIRECTS_MAX = 5, /* followed in a row; then the endpoints have their turn again */
    RETRY_DELAY_MIN_MS = 50,
    RETRY_DELAY_MAX_MS = 1000,
    FIRST_TURN_MS = 2000, /* for a name, or an answer, while other endpoints may do better */
};

/* What is known of an endpoint in the course of one call. */
enum trial {
    TRIAL_OPEN,    /* its turn is still to come */
    TRIAL_USELESS, /* it can't be reached, or gave no answer that helps */
    TRIAL_SLOW,    /* it used up its first turn; it gets a longer one when no other helps */
};

struct tcp_transport {
    struct transport base;
    char **endpoints;
    size_t count;
    enum trial *trials; /* of each endpoint */
    bool patient;       /* the slow ones have their second turn */
    size_t current;     /* the endpoint whose turn it is */
    size_t outside;     /* answers in a row of nodes that are in no cluster */
    uint64_t deadline;
    uint64_t next_id;
    struct stream stream;
    char connected[ADDRESS_MAX + 1]; /* to whom */
    char redirect[ADDRESS_MAX + 1];  /* a leader that was named; goes before the endpoints */
};

/* What became of one attempt. */
enum attempt {
    ATTEMPT_ANSWERED,
    ATTEMPT_NOT_SENT, /* the node can't have seen the request */
    ATTEMPT_NO_NAME,  /* nor here: no name server answered in time */
    ATTEMPT_LOST,     /* it was sent, and the connection broke before an answer */
    ATTEMPT_TIMED_OUT,
};

static void disconnect(struct tcp_transport *t) {
    stream_close(&t->stream);
}

static const char *target(const struct tcp_transport *t) {
    return t->redirect[0] ? t->redirect : t->endpoints[t->current];
}

/* False: no endpoint is open. The current one comes last. */
static bool advance(struct tcp_transport *t) {
    for (size_t i = 1; i <= t->count; i++) {
        size_t next = (t->current + i) % t->count;

        if (t->trials[next] != TRIAL_OPEN)
            continue;
        t->current = next;
        return true;
    }
    return false;
}

/* Endpoints from `trial` on get another turn: all of them, or only the slow ones. */
static void reopen(struct tcp_transport *t, enum trial trial) {
    for (size_t i = 0; i < t->count; i++)
        if (t->trials[i] == trial)
            t->trials[i] = TRIAL_OPEN;
}

/* After a target that was no use, because of `trial`. False: there is none left to try. */
static bool next_target(struct tcp_transport *t, enum trial trial) {
    disconnect(t);
    if (t->redirect[0]) {
        t->redirect[0] = 0;
        return true;
    }
    t->trials[t->current] = trial;
    if (advance(t))
        return true;
    if (t->patient)
        return false;
    t->patient = true;
    reopen(t, TRIAL_SLOW);
    return advance(t);
}

/* The end of the target's turn: the time is shared with the endpoints that wait for theirs, and in
 * the first round none gets more than it takes when all is well. */
static uint64_t turn_end(const struct tcp_transport *t) {
    uint64_t share = transport_left(t->deadline);
    size_t waiting = 0, slow = 0;

    for (size_t i = 0; i < t->count; i++) {
        bool is_target = i == t->current && !t->redirect[0];

        waiting += !is_target && t->trials[i] == TRIAL_OPEN;
        slow += !is_target && t->trials[i] == TRIAL_SLOW;
    }
    if (waiting + slow == 0)
        return t->deadline;
    share /= waiting + 1;
    if (!t->patient && share > FIRST_TURN_MS)
        share = FIRST_TURN_MS;
    return transport_now() + share;
}

/* An answer is ours when it carries our id, or none because the node speaks of the connection. */
static bool answers(const Raftkv__V1__Response *response, uint64_t id) {
    return response->id == id || (response->id == 0 && response->error);
}

/* Whether it only says how the request comes on. */
static bool take_progress(struct tcp_transport *t, const Raftkv__V1__Response *response) {
    if (response->error || response->body_case != RAFTKV__V1__RESPONSE__BODY_PROGRESS)
        return false;
    if (t->base.progress)
        t->base.progress(t->base.progress_data, response->progress);
    return true;
}

static int receive_answer(struct tcp_transport *t, uint64_t id, uint64_t deadline,
                          Raftkv__V1__Response **ret, const char **ret_reason) {
    struct buffer frame = BUFFER_NULL;
    int r;

    for (;;) {
        ProtobufCMessage *message;

        r = stream_receive_frame(&t->stream, CLIENT_FRAME_SIZE_MAX, deadline, &frame);
        if (r < 0)
            break;
        r = unpack(&raftkv__v1__response__descriptor, frame.data, frame.size, &unpack_client_limits,
                   &message, ret_reason);
        if (r < 0)
            break;
        *ret = (Raftkv__V1__Response *)message;
        if (answers(*ret, id) && !take_progress(t, *ret))
            break;
        raftkv__v1__response__free_unpacked(*ret, NULL);
    }
    buffer_deinit(&frame);
    return r;
}

static void frame_head(uint8_t *head, size_t size) {
    head[0] = (uint8_t)(size >> 24);
    head[1] = (uint8_t)(size >> 16);
    head[2] = (uint8_t)(size >> 8);
    head[3] = (uint8_t)size;
}

/* Whether the node speaks of the connection, and of no request. */
static bool is_of_connection(const Raftkv__V1__Response *response) {
    return response->id == 0 && response->error;
}

/* Whether the node gave up at the end of the time that it was given. */
static bool is_timeout(const Raftkv__V1__Response *response) {
    return response->error && response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_TIMEOUT;
}

/* What a node that stops says to a client, whatever that has sent meanwhile: nothing of it
 * happened. */
static bool is_goodbye(const Raftkv__V1__Response *response) {
    return is_of_connection(response) &&
           response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE &&
           !response->error->outcome_unknown;
}

/* Connects to the target, unless that is done. */
static enum attempt reach(struct tcp_transport *t, uint64_t until, struct failure *failure) {
    int r;

    if (t->stream.fd >= 0)
        return ATTEMPT_ANSWERED;
    if (transport_left(t->deadline) == 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s: the time was over.", target(t));
        return ATTEMPT_NOT_SENT;
    }
    r = stream_open(&t->stream, target(t), until, failure);
    if (r < 0)
        return r == -EAGAIN ? ATTEMPT_NO_NAME : ATTEMPT_NOT_SENT;
    snprintf(t->connected, sizeof t->connected, "%s", target(t));
    return ATTEMPT_ANSWERED;
}

static int send_request(struct tcp_transport *t, Raftkv__V1__Request *request, uint64_t until) {
    _cleanup_free_ uint8_t *frame = NULL;
    size_t size;

    request->id = t->next_id++;
    request->timeout_ms = transport_timeout_for_node(until);
    request->progress = t->base.progress != NULL;
    frame = pack(&request->base, 4, &size);
    frame_head(frame, size);
    return stream_send(&t->stream, frame, 4 + size, until);
}

/* Why there is no answer that counts, after receive_answer() returned r. */
static enum attempt explain(const struct tcp_transport *t, int r, const char *reason,
                            struct failure *failure) {
    if (r == -ETIMEDOUT) {
        failure_set(failure, ERROR_TIMEOUT, "%s did not answer in time.", t->connected);
        return ATTEMPT_TIMED_OUT;
    }
    if (r == -EACCES) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s: no TLS: %s.", t->connected,
                    stream_explain(&t->stream, r));
        return ATTEMPT_NOT_SENT;
    }
    if (reason || r == -EMSGSIZE)
        failure_set(failure, ERROR_UNAVAILABLE, "%s gave an answer that is not one of raftkv.%s%s",
                    t->connected, reason ? " " : "", reason ? reason : "");
    else
        failure_set(failure, ERROR_UNAVAILABLE, "%s closed the connection before it answered.",
                    t->connected);
    return ATTEMPT_LOST;
}

static enum attempt attempt(struct tcp_transport *t, Raftkv__V1__Request *request,
                            Raftkv__V1__Response **ret, struct failure *failure) {
    uint64_t turn = turn_end(t);
    bool may_move = t->base.repeats || transport_request_may_move(request);
    uint64_t until = may_move ? turn : t->deadline;
    enum attempt reached = reach(t, turn, failure);
    const char *reason = NULL;
    int r, sent;

    if (reached != ATTEMPT_ANSWERED)
        return reached;
    sent = send_request(t, request, until);
    /* A node that turns a connection away says why before it reads anything. */
    r = receive_answer(t, request->id, sent < 0 ? transport_now() : until, ret, &reason);
    if (sent < 0 && r != -EACCES && (r < 0 || !is_of_connection(*ret))) {
        if (r == 0)
            raftkv__v1__response__free_unpacked(TAKE(*ret), NULL);
        failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", t->connected,
                    stream_explain(&t->stream, sent));
        return ATTEMPT_NOT_SENT;
    }
    if (r == 0 && is_goodbye(*ret)) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s: %s", t->connected, (*ret)->error->message);
        raftkv__v1__response__free_unpacked(TAKE(*ret), NULL);
        return ATTEMPT_NOT_SENT;
    }
    if (r == 0 && until < t->deadline && is_timeout(*ret)) {
        raftkv__v1__response__free_unpacked(TAKE(*ret), NULL);
        r = -ETIMEDOUT;
    }
    if (r == 0 && is_of_connection(*ret))
        disconnect(t); /* as the node does after it */
    if (r == 0 && transport_response_fits(request, *ret))
        return ATTEMPT_ANSWERED;
    if (r == 0) {
        raftkv__v1__response__free_unpacked(TAKE(*ret), NULL);
        reason = "It belongs to another request.";
    }
    return explain(t, r, reason, failure);
}

static bool nothing_happened(const Raftkv__V1__Response *response) {
    const Raftkv__V1__Error *error = response->error;

    if (!error || error->outcome_unknown)
        return false;
    return error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NO_LEADER ||
           error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_LEADER ||
           error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_BUSY;
}

/* After an answer that says nothing happened: whom to ask next, and when. False: no time is left,
 * or only what was kept for that answer, in which another one might not arrive. */
static bool prepare_retry(struct tcp_transport *t, const Raftkv__V1__Response *response,
                          unsigned retries, uint64_t margin) {
    const char *leader = response->error->leader_address;
    uint64_t delay = RETRY_DELAY_MIN_MS;
    bool outside = response->error->in_no_cluster;
    bool redirected = leader && retries < REDIRECTS_MAX && address_valid(leader) &&
                      strcmp(leader, t->connected) != 0;

    t->outside = outside ? t->outside + 1 : 0;
    if (t->outside >= t->count) { /* all of them: there is no leader to wait for */
        t->outside = 0;
        return false;
    }
    for (unsigned i = 0; i < retries && delay < RETRY_DELAY_MAX_MS; i++)
        delay *= 2;
    if (redirected)
        delay = 0;
    if (transport_left(t->deadline) <= delay + margin)
        return false;
    disconnect(t);
    t->redirect[0] = 0;
    reopen(t, TRIAL_USELESS);
    advance(t);
    if (redirected)
        snprintf(t->redirect, sizeof t->redirect, "%s", leader);
    struct timespec wait = {.tv_sec = (time_t)(delay / 1000),
                            .tv_nsec = (long)(delay % 1000) * 1000000};
    nanosleep(&wait, NULL);
    return true;
}

static int tcp_call(struct transport *base, Raftkv__V1__Request *request,
                    Raftkv__V1__Response **ret, struct failure *failure) {
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);
    bool writes = transport_request_writes(request);
    uint64_t margin = transport_margin(transport_left(t->deadline));
    struct failure silence = {0}; /* of a node that has the request, and did not answer */
    unsigned retries = 0;

    t->patient = false;
    memset(t->trials, 0, t->count * sizeof *t->trials);
    for (;;) {
        bool reused = t->stream.fd >= 0;
        enum attempt result = attempt(t, request, ret, failure);
        bool slow = result == ATTEMPT_TIMED_OUT || result == ATTEMPT_NO_NAME;

        if (result == ATTEMPT_ANSWERED && nothing_happened(*ret) &&
            prepare_retry(t, *ret, retries, margin)) {
            raftkv__v1__response__free_unpacked(TAKE(*ret), NULL);
            retries++;
            continue;
        }
        if (result == ATTEMPT_ANSWERED && nothing_happened(*ret) && silence.outcome_unknown) {
            raftkv__v1__response__free_unpacked(TAKE(*ret), NULL); /* this time */
            *failure = silence;
            return failure->code;
        }
        if (result == ATTEMPT_ANSWERED)
            return 0;
        /* A connection from an earlier call may just be stale: its endpoint gets another try. */
        if (reused && result == ATTEMPT_NOT_SENT) {
            disconnect(t);
            continue;
        }
        if (result == ATTEMPT_TIMED_OUT || (writes && result == ATTEMPT_LOST)) {
            silence = *failure;
            silence.outcome_unknown = writes;
        }
        if (silence.outcome_unknown && !base->repeats) {
            next_target(t, TRIAL_USELESS); /* for the next call */
            *failure = silence;
            return failure->code;
        }
        if (transport_left(t->deadline) > 0 && next_target(t, slow ? TRIAL_SLOW : TRIAL_USELESS))
            continue;
        disconnect(t);
        if (silence.code) {
            *failure = silence;
            return failure->code;
        }
        return result == ATTEMPT_LOST ? (int)failure->code : -EHOSTUNREACH;
    }
}

static void tcp_post(struct transport *base, Raftkv__V1__Request *request) {
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);

    if (t->stream.fd >= 0)
        send_request(t, request, transport_now());
}

static void tcp_set_deadline(struct transport *base, uint64_t deadline) {
    container_of(base, struct tcp_transport, base)->deadline = deadline;
}

static void tcp_free(struct transport *base) {
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);

    disconnect(t);
    for (size_t i = 0; i < t->count; i++)
        free(t->endpoints[i]);
    free(t->endpoints);
    free(t->trials);
    free(t);
}

struct transport *transport_tcp_new(const char *const *endpoints, size_t count, uint64_t deadline) {
    static const struct transport_operations operations = {
        .call = tcp_call, .post = tcp_post, .set_deadline = tcp_set_deadline, .free = tcp_free};
    struct tcp_transport *t = xcalloc(1, sizeof *t);

    check(count > 0);
    t->base.operations = &operations;
    t->endpoints = xcalloc(count, sizeof *t->endpoints);
    for (size_t i = 0; i < count; i++)
        t->endpoints[i] = xstrdup(endpoints[i]);
    t->trials = xcalloc(count, sizeof *t->trials);
    t->count = count;
    t->deadline = deadline;
    t->next_id = 1;
    t->stream = STREAM_NULL;
    return &t->base;
}
