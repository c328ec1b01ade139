#include "client/write/writes.h"

#include "library/internal.h"

static uint64_t ttl_of(const struct invocation *invocation) {
    return 3ull * invocation->arguments->timeout_ms + 1000;
}

/* Whether the write may succeed although no lease was granted. */
static bool can_do_without(const struct raftkv_session *lease) {
    int code = raftkv_session_failure(lease)->code;

    return session_was_refused(lease) && code != ERROR_NO_LEADER && code != ERROR_NOT_LEADER &&
           code != ERROR_TIMEOUT;
}

/* Starts a session for the request, or sets `plain`. Returns as transport_call() does. */
static int begin(struct writes *writes, const Request *request, struct failure *failure) {
    struct invocation *invocation = writes->invocation;
    struct raftkv_client *client;
    int r = transport_tcp_client(invocation->transport, &client, failure);

    if (r < 0)
        return r;
    raftkv_client_set_timeout(client, invocation->arguments->timeout_ms);
    writes->lease = raftkv_session_new(client, ttl_of(invocation), NULL, NULL);
    session_set_give_up(writes->lease, GIVE_UP_IF_BUSY);
    r = raftkv_session_wait(writes->lease);
    writes->plain = r > 0 && can_do_without(writes->lease);
    if (r == 0 || writes->plain)
        return 0;
    r = transport_tcp_result(client, raftkv_client_failure(client), failure);
    session_explain_unsent(writes->lease, request->body_case, failure);
    return r;
}

static int call_plainly(struct writes *writes, Request *request, uint64_t deadline, Response **ret,
                        struct failure *failure) {
    struct transport *transport = writes->invocation->transport;

    transport_set_deadline(transport, deadline);
    return writes->repeatable ? transport_call_again(transport, deadline, request, ret, failure)
                              : transport_call(transport, request, ret, failure);
}

int writes_try(struct writes *writes, Request *request, Response **ret, struct failure *failure) {
    struct invocation *invocation = writes->invocation;
    uint64_t deadline = transport_now() + invocation->arguments->timeout_ms;
    int r;

    progress_set_waiting(true);
    writes->plain |= invocation->route->bus || !request_writes(request);
    /* Nothing renews the lease while an import waits for its input. */
    if (writes->lease && raftkv_session_get_state(writes->lease) != RAFTKV_SESSION_ALIVE)
        writes_end(writes);
    if (!writes->plain && !writes->lease) {
        r = begin(writes, request, failure);
        if (r != 0)
            return r;
    }
    if (writes->plain)
        return call_plainly(writes, request, deadline, ret, failure);
    transport_set_deadline(invocation->transport, deadline);
    invocation->transport->session = writes->lease;
    r = transport_call(invocation->transport, request, ret, failure);
    invocation->transport->session = NULL;
    if (r != 0 || response_code(*ret) != ERROR_TOO_LARGE)
        return r;
    response_free(ret);
    return call_plainly(writes, request, deadline, ret, failure);
}

int write_once(struct invocation *invocation, Request *request, Response **ret) {
    _cleanup_(writes_end) struct writes writes = {.invocation = invocation};
    struct failure failure = {0};
    int r = writes_try(&writes, request, ret, &failure);

    return fail_call(invocation, r, *ret, &failure);
}

void writes_end(struct writes *writes) {
    writes->lease = raftkv_session_free(writes->lease);
}
