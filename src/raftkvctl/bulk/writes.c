#include "raftkvctl/bulk/writes.h"

#include "base/outcome.h"
#include "library/internal.h"

static uint64_t ttl_of(const struct invocation *invocation) {
    return 3ull * invocation->arguments->timeout_ms + 1000;
}

/* Decides whether to send a write without a session, after the session has failed to start. That is
 * worth trying if a node has refused the session, but not during an outage. */
static bool can_do_without(const struct raftkv_session *lease) {
    int code = raftkv_session_failure(lease)->code;

    return session_was_refused(lease) && code != ERROR_NO_LEADER && code != ERROR_NOT_LEADER &&
           code != ERROR_TIMEOUT;
}

/* Starts a session for the writes, in place of any previous one. If the cluster refuses sessions,
 * sets writes->plain, so that the writes are sent without one. Errors are returned as by
 * transport_call(). */
static int begin(struct writes *writes, const Request *request, uint32_t timeout_ms,
                 struct failure *failure) {
    struct invocation *invocation = writes->invocation;
    struct raftkv_client *client;
    int r = transport_tcp_client(invocation->transport, &client, failure);

    if (r < 0)
        return r;
    raftkv_client_set_timeout(client, timeout_ms);
    if (writes->lease)
        writes->lease = session_replace(writes->lease);
    else if (writes->is_single)
        writes->lease = session_new_early(client, ttl_of(invocation));
    else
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
    int r;

    transport_set_deadline(transport, deadline);
    if (!writes->repeatable)
        return transport_call(transport, request, ret, failure);
    r = transport_call_again(transport, deadline, request, ret, failure);
    writes->was_repeated = transport->was_repeated;
    writes->invocation->has_written |= writes->was_repeated;
    if (r != 0 || !writes->was_repeated || !(*ret)->error)
        return r;
    /* The write was repeated without a session, so an earlier attempt may have taken effect, even
     * if the cluster has refused the last one. */
    *failure = (struct failure){.code = response_code(*ret)};
    failure_keep_doubt(failure);
    response_free(ret);
    return (int)failure->code;
}

static int call(struct writes *writes, Request *request, uint64_t deadline, Response **ret,
                struct failure *failure) {
    struct transport *transport = writes->invocation->transport;
    int r;

    if (writes->plain)
        return call_plainly(writes, request, deadline, ret, failure);
    transport_set_deadline(transport, deadline);
    transport->session = writes->lease;
    r = transport_call(transport, request, ret, failure);
    transport->session = NULL;
    if (r != 0 || response_code(*ret) != ERROR_TOO_LARGE)
        return r;
    response_free(ret);
    return call_plainly(writes, request, deadline, ret, failure);
}

/* Handles a write that has failed with SESSION_ENDED in an early session, which is one that was
 * used before its lease was committed (library/early_session.h).
 *
 * Usually the leader has failed before it committed the lease. The write then had no effect, and
 * this function repeats it in a new session. But if the write may have taken effect, it must not be
 * repeated. The function then returns `result`, and leaves `response` and `failure` unchanged. */
static int call_in_new_session(struct writes *writes, Request *request, uint64_t deadline,
                               int result, Response **response, struct failure *failure) {
    bool outcome_unknown =
        result == 0 ? (*response)->error->outcome_unknown : failure->outcome_unknown;
    struct failure unstarted = {0};
    int r = begin(writes, request, (uint32_t)transport_left(deadline) ?: 1, &unstarted);

    if (outcome_unknown && !session_replaces_lost(writes->lease))
        return result;
    response_free(response);
    *failure = unstarted;
    return r != 0 ? r : call(writes, request, deadline, response, failure);
}

int writes_try(struct writes *writes, Request *request, Response **ret, struct failure *failure) {
    struct invocation *invocation = writes->invocation;
    uint64_t deadline = transport_now() + invocation->arguments->timeout_ms;
    int r;

    progress_set_waiting(true);
    writes->was_repeated = false;
    writes->plain |= invocation->route->bus || !request_writes(request);
    /* End a session that may have expired, so that a new one is started. That can happen while an
     * import waits for its input, because nothing renews the session's lease meanwhile. */
    if (writes->lease && raftkv_session_get_state(writes->lease) != RAFTKV_SESSION_ALIVE)
        writes_end(writes);
    if (!writes->plain && !writes->lease) {
        r = begin(writes, request, invocation->arguments->timeout_ms, failure);
        if (r != 0)
            return r;
    }
    r = call(writes, request, deadline, ret, failure);
    if (!writes->plain && session_began_early(writes->lease) &&
        (r == 0 ? (int)response_code(*ret) : r) == ERROR_SESSION_ENDED)
        r = call_in_new_session(writes, request, deadline, r, ret, failure);
    invocation_note_result(invocation, request, r == 0 ? *ret : NULL);
    return r;
}

int write_once(struct invocation *invocation, Request *request, Response **ret) {
    _cleanup_(writes_end) struct writes writes = {.invocation = invocation, .is_single = true};
    struct failure failure = {0};
    int r = writes_try(&writes, request, ret, &failure);

    return fail_call(invocation, r, *ret, &failure);
}

void writes_end(struct writes *writes) {
    writes->lease = raftkv_session_free(writes->lease);
}
