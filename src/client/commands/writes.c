#include "client/commands/writes.h"

#include <string.h>

#include "proto/requests.h"

typedef Raftkv__V1__Request Request;
typedef Raftkv__V1__Response Response;

static uint64_t ttl_of(const struct session *session) {
    return 3ull * session->arguments->timeout_ms + 1000;
}

/* Whether the write would be answered this too, and not only the request for a lease. */
static bool is_for_all(const Response *response) {
    if (!response->error)
        return false;
    switch (response->error->code) {
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_NO_LEADER:
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_LEADER:
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_TIMEOUT:
    case RAFTKV__V1__ERROR_CODE__ERROR_CODE_BUSY:
        return true;
    default:
        return false;
    }
}

/* Returns an exit status; without a lease, and 0, there are no sessions here. */
static int begin(struct writes *writes, uint64_t deadline) {
    struct session *session = writes->session;
    Raftkv__V1__GrantLeaseRequest body = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r;

    writes->renewed = transport_now();
    body.ttl_ms = ttl_of(session);
    request.body_case = RAFTKV__V1__REQUEST__BODY_GRANT_LEASE;
    request.grant_lease = &body;
    r = transport_call_again(session->transport, deadline, &request, &response, &failure);
    failure.outcome_unknown = false; /* of the write */
    if (r != 0 || is_for_all(response))
        return report_call(session, r, response, &failure);
    writes->plain = response->error != NULL;
    if (!writes->plain)
        writes->lease = response->grant_lease->lease;
    return 0;
}

/* When it can't be renewed, the write says why. */
static void renew(struct writes *writes, uint64_t deadline) {
    Raftkv__V1__RenewLeasesRequest body = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    uint64_t now = transport_now();
    struct failure failure;

    body.leases = &writes->lease;
    body.n_leases = 1;
    request.body_case = RAFTKV__V1__REQUEST__BODY_RENEW_LEASES;
    request.renew_leases = &body;
    transport_set_deadline(writes->session->transport, deadline);
    if (transport_call(writes->session->transport, &request, &response, &failure) == 0 &&
        !response->error)
        writes->renewed = now;
}

static bool is_too_large(const Response *response) {
    return response && response->error &&
           response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_TOO_LARGE;
}

static int call_plainly(struct writes *writes, Request *request, uint64_t deadline,
                        Response **ret) {
    struct session *session = writes->session;
    struct failure failure = {0};
    int r;

    request->session = request->number = request->answered = 0;
    transport_set_deadline(session->transport, deadline);
    if (!writes->repeatable)
        return session_call(session, request, ret);
    r = transport_call_again(session->transport, deadline, request, ret, &failure);
    return report_call(session, r, *ret, &failure);
}

int writes_call(struct writes *writes, Request *request, Response **ret) {
    struct session *session = writes->session;
    uint64_t deadline = transport_now() + session->arguments->timeout_ms;
    struct failure failure = {0};
    int status, r;

    writes->plain |= session->arguments->bus || !request_writes(request);
    if (!writes->plain && writes->lease == 0) {
        status = begin(writes, deadline);
        if (status != 0)
            return status;
    }
    if (writes->plain)
        return call_plainly(writes, request, deadline, ret);
    if (transport_now() - writes->renewed > ttl_of(session) / 3)
        renew(writes, deadline);
    request->session = writes->lease;
    request->answered = writes->number;
    request->number = ++writes->number;
    r = transport_call_again(session->transport, deadline, request, ret, &failure);
    if (r != 0 || !is_too_large(*ret))
        return report_call(session, r, *ret, &failure);
    response_free(ret);
    return call_plainly(writes, request, deadline, ret);
}

void writes_end(struct writes *writes) {
    Raftkv__V1__RevokeLeaseRequest body = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    Request request = RAFTKV__V1__REQUEST__INIT;

    if (writes->lease == 0)
        return;
    body.lease = writes->lease;
    request.body_case = RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE;
    request.revoke_lease = &body;
    transport_post(writes->session->transport, &request);
    writes->lease = 0;
}
