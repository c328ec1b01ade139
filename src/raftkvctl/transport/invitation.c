#include "raftkvctl/transport/invitation.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/address.h"
#include "base/check.h"
#include "cluster/saved_endpoints.h"
#include "proto/bytes.h"
#include "proto/requests.h"
#include "raftkvctl/transport/direct.h"
#include "raftkvctl/transport/transport.h"

enum {
    GREETING_MS = 5000,  /* for connecting to one address, and again for the handshake */
    ATTEMPT_MS = 30000,  /* for the answer of one member, which may hang */
    PATIENCE_MS = 20000, /* how long to retry while no member is working on the request */
    RETRY_DELAY_MS = 200,
};

/* The connection to one member. */
struct attempt {
    const char *address;
    uint64_t deadline;
    struct tcp_stream stream;
    bool was_begun;  /* the cluster has worked on an earlier attempt */
    bool may_repeat; /* this attempt's failure is temporary */
    bool may_have_written;
};

static void attempt_deinit(struct attempt *attempt) {
    tcp_stream_close(&attempt->stream);
}

static int fail_unreachable(const struct attempt *attempt, const char *reason,
                            struct failure *failure) {
    failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", attempt->address, reason);
    failure->fault = attempt->stream.fault;
    return -EHOSTUNREACH;
}

static int dial(struct attempt *attempt, struct failure *failure) {
    int r = tcp_stream_open(&attempt->stream, attempt->address, ATTEMPT_MS, GREETING_MS,
                            attempt->deadline);

    return r < 0 ? fail_unreachable(attempt, attempt->stream.reason, failure) : 0;
}

int invitation_probe(const char *address, struct failure *failure) {
    _cleanup_(attempt_deinit) struct attempt attempt = {.address = address,
                                                        .deadline = transport_now() + GREETING_MS};

    return dial(&attempt, failure);
}

/* Sends pending output, and reads once. Returns NULL, or why the connection is useless. */
static const char *exchange(struct attempt *attempt, uint64_t deadline) {
    int r = tcp_stream_exchange(&attempt->stream, deadline);

    attempt->may_repeat = r < 0 && r != -EPROTO;
    return r < 0 ? attempt->stream.reason : NULL;
}

static int greet(struct attempt *attempt, const struct invitation_token *token,
                 struct failure *failure) {
    uint64_t deadline = MIN(attempt->deadline, transport_now() + GREETING_MS);
    const char *reason = NULL;

    attempt->stream.tls = tls_guest_new(token->fingerprint, failure);
    if (!attempt->stream.tls)
        return ERROR_INVALID_ARGUMENT;
    while (!reason && !tls_is_open(attempt->stream.tls))
        reason = exchange(attempt, deadline);
    if (!reason && !tls_is_guest(attempt->stream.tls))
        reason = "this node does not accept tokens, because it does not have the CA's key";
    return reason ? fail_unreachable(attempt, reason, failure) : 0;
}

static bool is_temporary(const struct attempt *attempt, const struct failure *failure) {
    enum error_code code = failure->code;

    /* If the cluster has worked on an earlier attempt, ERROR_UNAVAILABLE means that it has given up
     * on the joining node. Another attempt would only add that node again. */
    if (attempt->was_begun && code == ERROR_UNAVAILABLE && !failure->outcome_unknown)
        return false;
    return code == ERROR_NO_LEADER || code == ERROR_NOT_LEADER || code == ERROR_TIMEOUT ||
           code == ERROR_BUSY || code == ERROR_UNAVAILABLE;
}

static int call(struct attempt *attempt, Raftkv__V1__Request *request, Raftkv__V1__Response **ret,
                struct failure *failure) {
    int r =
        direct_call(&attempt->stream, attempt->address, request, attempt->deadline, ret, failure);

    attempt->may_repeat = r < 0 ? r != -EPROTO : r > 0 && is_temporary(attempt, failure);
    /* These requests take several steps, so an earlier step may have written something. */
    attempt->may_have_written =
        r <= 0 || r == ERROR_TIMEOUT || r == ERROR_UNAVAILABLE || failure->outcome_unknown;
    /* Report only the cause, because the user can always repeat the command safely. */
    failure->outcome_unknown = false;
    return r < 0 ? ERROR_UNAVAILABLE : r;
}

/* The failures of one pass over the token's addresses. */
struct pass {
    /* The last error that a member has returned. */
    struct failure answer;
    /* The error messages of the addresses that gave no answer. */
    char unreached[sizeof(struct failure){0}.message];
    enum connect_fault fault; /* the most telling one of those addresses */
    bool may_repeat;
    bool in_progress;       /* a member has worked on the request until its timeout */
    bool was_begun;         /* `in_progress` was set in this or an earlier pass */
    bool *may_have_written; /* see invitation_call() */
};

/* Sends the request to each of the token's addresses in turn. Returns 0 at the first success, or a
 * permanent error that every member would give. Returns -EAGAIN if all addresses have failed for
 * other reasons. */
static int try_addresses(const struct invitation_token *token, Raftkv__V1__Request *request,
                         uint64_t deadline, Raftkv__V1__Response **ret, struct pass *pass) {
    for (size_t i = 0; i < token->address_count; i++) {
        _cleanup_(attempt_deinit) struct attempt attempt = {
            .address = token->addresses[i],
            .deadline = MIN(deadline, transport_now() + ATTEMPT_MS),
            .was_begun = pass->was_begun,
        };
        size_t length = strlen(pass->unreached);
        struct failure failure;
        int r = dial(&attempt, &failure) ?: greet(&attempt, token, &failure);

        if (r == 0)
            r = call(&attempt, request, ret, &pass->answer);
        *pass->may_have_written |= attempt.may_have_written;
        if (r >= 0 && r != ERROR_UNSUPPORTED && !attempt.may_repeat)
            return r;
        if (r < 0)
            snprintf(pass->unreached + length, sizeof pass->unreached - length, " %.160s",
                     failure.message);
        if (r < 0 && failure.fault && (!pass->fault || failure.fault < pass->fault))
            pass->fault = failure.fault;
        pass->may_repeat |= attempt.may_repeat;
        pass->in_progress |=
            r == ERROR_TIMEOUT && transport_left(attempt.deadline) <= 2 * DIRECT_ANSWER_MS;
        pass->was_begun |= pass->in_progress;
        if (transport_left(deadline) <= RETRY_DELAY_MS)
            break;
    }
    return -EAGAIN;
}

int invitation_call(const struct invitation_token *token, Raftkv__V1__Request *request,
                    uint64_t deadline, bool *may_have_written, Raftkv__V1__Response **ret,
                    struct failure *failure) {
    Raftkv__V1__InvitationProof proof = RAFTKV__V1__INVITATION_PROOF__INIT, **field;
    uint64_t patience = transport_now() + PATIENCE_MS;
    struct pass pass = {.may_have_written = may_have_written};
    int r;

    check(request_has_proof(request));
    field = request->body_case == RAFTKV__V1__REQUEST__BODY_USE_INVITATION
                ? &request->use_invitation->proof
                : &request->add_invited_voter->proof;
    proof.cluster_id = token->cluster_id;
    proof.id = token->id;
    proof.secret = bytes_field(token->secret, sizeof token->secret);
    *field = &proof;
    while ((r = try_addresses(token, request, deadline, ret, &pass)) == -EAGAIN &&
           pass.may_repeat && transport_left(deadline) > 2 * RETRY_DELAY_MS) {
        if (pass.in_progress)
            patience = transport_now() + PATIENCE_MS;
        if (transport_left(patience) == 0)
            break;
        pass = (struct pass){.answer = pass.answer,
                             .was_begun = pass.was_begun,
                             .may_have_written = may_have_written};
        poll(NULL, 0, RETRY_DELAY_MS);
    }
    *field = NULL;
    if (r == 0)
        return 0;
    /* Replace the node's message, which describes only the last attempt. */
    if (pass.answer.code == ERROR_NO_LEADER)
        return failure_set(failure, ERROR_NO_LEADER,
                           "The cluster has no leader. Repeat this command with the same token "
                           "once a majority of the voters is running.");
    if (pass.answer.code != ERROR_OK) {
        *failure = pass.answer;
        return (int)failure->code;
    }
    failure_set(failure, ERROR_UNAVAILABLE, "The token was not sent to any member.%.470s",
                pass.unreached);
    failure->fault = pass.fault;
    return -EHOSTUNREACH;
}

static char *list_addresses(const Raftkv__V1__UseInvitationResponse *response, bool loopback) {
    char *list = NULL;

    for (size_t i = 0; i < response->n_client_addresses; i++)
        if (address_valid(response->client_addresses[i]) &&
            address_is_loopback(response->client_addresses[i]) == loopback)
            endpoint_list_add(&list, response->client_addresses[i]);
    return list;
}

/* Loopback addresses are listed only if there are no others, as in members_list_addresses(). */
char *invitation_list_members(const struct invitation_token *token,
                              const Raftkv__V1__UseInvitationResponse *response) {
    _cleanup_free_ char *list = list_addresses(response, false) ?: list_addresses(response, true);

    return endpoint_list_spread(NULL, list ?: token->addresses[0]);
}
