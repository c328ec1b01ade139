#include "raftkvctl/transport/transport.h"

#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/memory.h"
#include "base/outcome.h"

enum { RETRY_DELAY_MS = 100 };

void response_free(Response **response) {
    if (*response)
        raftkv__v1__response__free_unpacked(TAKE(*response), NULL);
}

/* Whether the request itself was answered, and not only why it was not. */
static bool is_answer(int r, const Response *response) {
    return r == 0 && (!response->error || (!response->error->outcome_unknown &&
                                           error_ends_doubt(response_code(response))));
}

/* Notes it when a try may have taken effect. */
static void note_unknown(int r, const Response *response, const struct failure *failure,
                         struct failure *unknown) {
    if (r > 0 && failure->outcome_unknown) {
        *unknown = *failure;
    } else if (r == 0 && response->error->outcome_unknown) {
        failure_set(unknown, response_code(response), "%s", response->error->message);
        unknown->outcome_unknown = true;
    }
}

int transport_call_again(struct transport *transport, uint64_t deadline, Request *request,
                         Response **ret, struct failure *failure) {
    const struct timespec delay = {.tv_nsec = RETRY_DELAY_MS * 1000000};
    struct failure unknown = {0};

    transport_set_deadline(transport, deadline);
    transport->was_repeated = false;
    for (;;) {
        int r;

        transport->repeats = true;
        r = transport_call(transport, request, ret, failure);
        transport->repeats = false;
        if (is_answer(r, *ret))
            return 0;
        note_unknown(r, *ret, failure, &unknown);
        if (!unknown.code)
            return r;
        if (r == 0)
            raftkv__v1__response__free_unpacked(*ret, NULL);
        *ret = NULL;
        if (transport_left(deadline) <= RETRY_DELAY_MS) {
            *failure = unknown;
            return unknown.code;
        }
        transport->was_repeated = true;
        nanosleep(&delay, NULL);
    }
}

int transport_call_checked(struct transport *transport, Request *request, Response **ret,
                           struct failure *failure) {
    _cleanup_(response_free) Response *response = NULL;
    int r = transport_call(transport, request, &response, failure);

    if (r != 0)
        return r;
    if (!response->error) {
        if (ret)
            *ret = TAKE(response);
        return 0;
    }
    failure_set(failure, ERROR_INTERNAL, "%s", response->error->message);
    if (response->error->code > 0)
        failure->code = response_code(response); /* may be a code that only newer nodes know */
    failure->outcome_unknown = response->error->outcome_unknown;
    return (int)failure->code;
}

int transport_get_status(struct transport *transport, bool cluster, Response **ret,
                         struct failure *failure) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;

    body.cluster = cluster;
    return transport_call_checked(transport, REQUEST_OF(STATUS, status, &body), ret, failure);
}

int transport_probe(struct transport *transport, Response **ret) {
    struct failure ignored;
    int r;

    transport_set_deadline(transport, transport_now() + TRANSPORT_PROBE_MS);
    r = transport_get_status(transport, false, ret, &ignored);
    transport_free(transport);
    return r;
}

char *endpoints_join(const char *const *endpoints, size_t count, size_t first) {
    struct buffer text = BUFFER_NULL;

    for (size_t i = 0; i < count; i++) {
        const char *endpoint = endpoints[(first + i) % count];

        buffer_append_text(&text, endpoint);
        buffer_append(&text, i + 1 < count ? "," : "", 1);
    }
    return (char *)text.data;
}

uint64_t transport_now(void) {
    return clock_ms(CLOCK_MONOTONIC);
}

uint64_t transport_left(uint64_t deadline) {
    uint64_t now = transport_now();

    return deadline > now ? deadline - now : 0;
}
