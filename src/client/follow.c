#include "client/follow_way.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "client/transport.h"

enum {
    FIRST_TURN_MS = 2000, /* doubled when no endpoint was fast enough */
    DELAY_MS = 200,       /* between two rounds in which all endpoints have failed */

    WATCH_ID = 1,
    QUESTION_ID = 2,
};

int follow_wait(const struct follow *follow, int fd, uint64_t until) {
    struct pollfd entries[] = {{.fd = fd, .events = POLLIN},
                               {.fd = follow->signals, .events = POLLIN},
                               {.fd = follow->output}};

    for (;;) {
        int n = poll(entries, 3, (int)transport_left(until));

        if (n < 0 && errno != EINTR)
            return -errno;
        if (n > 0 && (entries[1].revents || entries[2].revents))
            return ENDED;
        if (n > 0)
            return 0;
        if (n == 0 && transport_left(until) == 0)
            return SILENT;
    }
}

static int send_request(struct follow *follow, Raftkv__V1__Request *request, uint64_t until) {
    _cleanup_free_ uint8_t *frame = NULL;
    size_t size;

    request->timeout_ms = transport_timeout_for_node(until);
    frame = pack(&request->base, 4, &size);
    for (int i = 0; i < 4; i++)
        frame[i] = (uint8_t)(size >> (24 - 8 * i));
    return stream_send(&follow->stream, frame, 4 + size, until);
}

static int send_watch(struct follow *follow, uint64_t until) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    if (follow->next > 0)
        follow->request->from_revision = follow->next;
    request.id = WATCH_ID;
    request.body_case = RAFTKV__V1__REQUEST__BODY_WATCH;
    request.watch = follow->request;
    return send_request(follow, &request, until);
}

/* A node that is cut off from the others takes it, and can't answer it. */
static int send_question(struct follow *follow, uint64_t until) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    request.id = QUESTION_ID;
    request.body_case = RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER;
    request.verify_leader = &body;
    return send_request(follow, &request, until);
}

/* ---- answers ---- */

/* Leaves out what came over another connection before that broke within a revision. */
static size_t count_known(const struct follow *follow, const Raftkv__V1__WatchResponse *answer,
                          size_t *seen) {
    size_t known = 0;

    while (known < answer->n_events && *seen < follow->taken &&
           answer->events[known]->item->modify_revision == follow->partly) {
        known++;
        ++*seen;
    }
    return known;
}

int follow_take(struct follow *follow, const Raftkv__V1__WatchResponse *answer, size_t *seen) {
    size_t known = count_known(follow, answer, seen);

    follow->failed = 0;
    follow->compacted.code = ERROR_OK;
    follow->turn_ms = FIRST_TURN_MS;
    for (size_t i = known; i < answer->n_events; i++) {
        uint64_t revision = answer->events[i]->item->modify_revision;

        follow->taken = revision == follow->partly ? follow->taken + 1 : 1;
        follow->partly = revision;
        *seen = follow->taken;
        follow->next = revision;
    }
    if (!answer->more && answer->revision >= follow->next)
        follow->next = answer->revision + 1;
    if (answer->n_events > known &&
        !follow->take(follow->data, answer->events + known, answer->n_events - known))
        return ENDED;
    return 0;
}

bool follow_is_valid(const Raftkv__V1__WatchResponse *answer) {
    for (size_t i = 0; i < answer->n_events; i++)
        if (!answer->events[i]->item)
            return false;
    return true;
}

int follow_fail(struct follow *follow, const Raftkv__V1__Error *error, struct failure *failure) {
    enum error_code code = error->code > 0 && (int)error->code < ERROR_CODE_COUNT
                               ? (enum error_code)error->code
                               : ERROR_INTERNAL;

    /* Of revisions that this watch does not want there may be more behind it. */
    if (error->resume_revision > follow->next && follow->next > 0)
        follow->next = error->resume_revision;
    failure_set(failure, code, "%s", error->message);
    if (code == ERROR_COMPACTED)
        follow->compacted = *failure;
    return code;
}

static int receive(struct follow *follow, Raftkv__V1__Response **ret, struct failure *failure) {
    const char *endpoint = follow->endpoints[follow->current], *reason = NULL;
    _cleanup_(buffer_deinit) struct buffer frame = BUFFER_NULL;
    ProtobufCMessage *message = NULL;
    int r = stream_receive_frame(&follow->stream, CLIENT_FRAME_SIZE_MAX,
                                 transport_now() + ANSWER_MS, &frame);

    if (r == 0)
        r = unpack(&raftkv__v1__response__descriptor, frame.data, frame.size, &unpack_client_limits,
                   &message, &reason);
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s", endpoint,
                           reason ? reason : stream_explain(&follow->stream, r));
    *ret = (Raftkv__V1__Response *)message;
    return 0;
}

static void free_response(Raftkv__V1__Response **response) {
    if (*response)
        raftkv__v1__response__free_unpacked(*response, NULL);
}

/* Returns 0, ENDED, or why the connection is of no more use. */
static int take_next(struct follow *follow, bool *asked, size_t *seen, struct failure *failure) {
    _cleanup_(free_response) Raftkv__V1__Response *response = NULL;
    int r = receive(follow, &response, failure);

    if (!response)
        return r;
    if (response->id == QUESTION_ID)
        *asked = false;
    /* Who has one endpoint can as well wait there until the node is back in its cluster. */
    if (response->error && response->id == QUESTION_ID && follow->count == 1)
        return 0;
    if (response->error)
        return follow_fail(follow, response->error, failure);
    if (response->id != WATCH_ID)
        return 0;
    if (response->body_case != RAFTKV__V1__RESPONSE__BODY_WATCH ||
        !follow_is_valid(response->watch))
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "%s gave an answer that is not one of raftkv.",
                           follow->endpoints[follow->current]);
    return follow_take(follow, response->watch, seen);
}

/* ---- endpoints ---- */

/* Follows at the current endpoint. Returns ENDED, or why it has to go on elsewhere. */
static int follow_here(struct follow *follow, struct failure *failure) {
    const char *endpoint = follow->endpoints[follow->current];
    uint64_t turn_end = transport_now() + follow->turn_ms;
    bool begun = false, asked = false;
    size_t seen = 0;
    int r;

    follow->stream = STREAM_NULL;
    r = stream_open(&follow->stream, endpoint, turn_end, failure);
    if (r < 0)
        return r;
    r = send_watch(follow, turn_end);
    while (r == 0) {
        uint64_t until = begun ? transport_now() + (asked ? ANSWER_MS : SILENCE_MS) : turn_end;

        r = stream_has_input(&follow->stream) ? 0 : follow_wait(follow, follow->stream.fd, until);
        if (r == SILENT && begun && !asked) {
            asked = true;
            r = send_question(follow, transport_now() + ANSWER_MS);
            continue;
        }
        if (r == 0)
            r = take_next(follow, &asked, &seen, failure);
        if (r == 0) {
            begun = true;
            follow->heard = transport_now();
        }
    }
    stream_close(&follow->stream);
    follow->slow |= r == SILENT;
    if (r == SILENT)
        return failure_set(failure, ERROR_TIMEOUT, "%s did not answer in time.", endpoint);
    if (r < 0 && r != ENDED)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, strerror(-r));
    return r;
}

/* After all endpoints have failed. Returns 0 to try again, or what to end with. */
static int wait_for_next_round(struct follow *follow, int r, struct failure *failure) {
    bool slow = follow->slow;

    follow->failed = 0;
    follow->slow = false;
    follow->turn_ms *= 2;
    if (follow->compacted.code) {
        *failure = follow->compacted;
        return ERROR_COMPACTED;
    }
    if ((follow->next == 0 && !slow) || transport_left(follow->heard + follow->timeout_ms) == 0)
        return r;
    r = follow_wait(follow, -1, transport_now() + DELAY_MS);
    return r == SILENT ? 0 : r;
}

int follow_run(struct follow *follow, struct failure *failure) {
    int r;

    follow->heard = transport_now();
    follow->turn_ms = follow->count > 1 ? FIRST_TURN_MS : follow->timeout_ms;
    do {
        r = follow->bus ? follow_over_bus(follow, failure) : follow_here(follow, failure);
        if (r == ENDED)
            return 0;
        follow->current = (follow->current + 1) % follow->count;
        r = ++follow->failed < follow->count ? 0 : wait_for_next_round(follow, r, failure);
    } while (r == 0);
    return r == ENDED ? 0 : r;
}
