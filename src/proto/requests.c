#include "proto/requests.h"

#include "base/memory.h"
#include "proto/copy.h"
#include "proto/transactions.h"

#define REQUEST(name) RAFTKV__V1__REQUEST__BODY_##name
#define RESPONSE(name) RAFTKV__V1__RESPONSE__BODY_##name

static const struct request_kind kinds[REQUEST_BODY_LIMIT] = {
    [REQUEST(PUT)] = {"put", RESPONSE(PUT),
                      REQUEST_WRITES | REQUEST_GROWS | REQUEST_LEADER | REQUEST_SESSION},
    [REQUEST(GET)] = {"get", RESPONSE(GET), REQUEST_LEADER},
    [REQUEST(DELETE)] = {"delete", RESPONSE(DELETE),
                         REQUEST_WRITES | REQUEST_LEADER | REQUEST_SESSION},
    [REQUEST(LIST)] = {"list", RESPONSE(LIST), REQUEST_LEADER},
    [REQUEST(TRANSACTION)] = {"transaction", RESPONSE(TRANSACTION),
                              REQUEST_WRITES | REQUEST_GROWS | REQUEST_LEADER | REQUEST_SESSION},

    [REQUEST(WATCH)] = {"watch", RESPONSE(WATCH), 0},
    [REQUEST(UNWATCH)] = {"unwatch", RESPONSE(UNWATCH), 0},
    [REQUEST(WATCH_PROGRESS)] = {"watch-progress", RESPONSE(WATCH_PROGRESS), 0},
    [REQUEST(HISTORY)] = {"history", RESPONSE(HISTORY), REQUEST_LEADER},
    [REQUEST(REVISION_TIME)] = {"revision-time", RESPONSE(REVISION_TIME), REQUEST_LEADER},
    [REQUEST(COMPACT)] = {"compact", RESPONSE(COMPACT), REQUEST_WRITES | REQUEST_LEADER},

    /* Repeating a grant is harmless: a lease that the first attempt has created simply expires. */
    [REQUEST(GRANT_LEASE)] = {"grant-lease", RESPONSE(GRANT_LEASE),
                              REQUEST_WRITES | REQUEST_GROWS | REQUEST_LEADER | REQUEST_SESSION |
                                  REQUEST_REPEATABLE},
    [REQUEST(RENEW_LEASES)] = {"renew-leases", RESPONSE(RENEW_LEASES), REQUEST_LEADER},
    [REQUEST(REVOKE_LEASE)] = {"revoke-lease", RESPONSE(REVOKE_LEASE),
                               REQUEST_WRITES | REQUEST_LEADER | REQUEST_SESSION},
    [REQUEST(LEASES)] = {"leases", RESPONSE(LEASES), REQUEST_LEADER},

    [REQUEST(STATUS)] = {"status", RESPONSE(STATUS), REQUEST_PUBLIC},
    [REQUEST(MEMBERS)] = {"members", RESPONSE(MEMBERS), REQUEST_LEADER | REQUEST_PUBLIC},
    [REQUEST(SNAPSHOT)] = {"snapshot", RESPONSE(SNAPSHOT), REQUEST_OPERATION | REQUEST_PINNED},
    [REQUEST(BACKUP)] = {"backup", RESPONSE(BACKUP), REQUEST_OPERATION | REQUEST_PINNED},
    [REQUEST(CHANGES)] = {"changes", RESPONSE(CHANGES), REQUEST_LEADER},
    [REQUEST(STATS)] = {"stats", RESPONSE(STATS), REQUEST_PINNED | REQUEST_PUBLIC},
    [REQUEST(METRICS)] = {"metrics", RESPONSE(METRICS), REQUEST_PINNED | REQUEST_PUBLIC},
    [REQUEST(CLIENTS)] = {"clients", RESPONSE(CLIENTS), REQUEST_PINNED},
    [REQUEST(RECORD_BACKUP)] = {"record-backup", RESPONSE(RECORD_BACKUP),
                                REQUEST_PINNED | REQUEST_SIDE_EFFECT},
    [REQUEST(BARRIER)] = {"barrier", RESPONSE(BARRIER), REQUEST_LEADER | REQUEST_PINNED},
    [REQUEST(VERIFY_LEADER)] = {"verify-leader", RESPONSE(VERIFY_LEADER), REQUEST_LEADER},
    [REQUEST(OPERATION)] = {"operation", RESPONSE(OPERATION), REQUEST_PINNED},
    [REQUEST(OPERATIONS)] = {"operations", RESPONSE(OPERATIONS), REQUEST_PINNED | REQUEST_PUBLIC},
    [REQUEST(CREATE_CLUSTER)] = {"create-cluster", RESPONSE(CREATE_CLUSTER),
                                 REQUEST_PINNED | REQUEST_SIDE_EFFECT},
    [REQUEST(ADD_VOTER)] = {"add-voter", RESPONSE(CONFIGURATION),
                            REQUEST_WRITES | REQUEST_LEADER | REQUEST_OPERATION},
    [REQUEST(ADD_NONVOTER)] = {"add-nonvoter", RESPONSE(CONFIGURATION),
                               REQUEST_WRITES | REQUEST_LEADER | REQUEST_OPERATION},
    [REQUEST(REMOVE_SERVER)] = {"remove-server", RESPONSE(CONFIGURATION),
                                REQUEST_WRITES | REQUEST_LEADER | REQUEST_OPERATION},
    [REQUEST(DEMOTE_VOTER)] = {"demote-voter", RESPONSE(CONFIGURATION),
                               REQUEST_WRITES | REQUEST_LEADER | REQUEST_OPERATION},
    [REQUEST(TRANSFER_LEADERSHIP)] = {"transfer-leadership", RESPONSE(TRANSFER_LEADERSHIP),
                                      REQUEST_WRITES | REQUEST_LEADER | REQUEST_OPERATION},
    [REQUEST(CHANGE_MEMBER)] = {"change-member", RESPONSE(MEMBERS),
                                REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(PENDING)] = {"pending", RESPONSE(PENDING), REQUEST_LEADER | REQUEST_PUBLIC},
    [REQUEST(ACCEPT)] = {"accept", RESPONSE(CONFIGURATION),
                         REQUEST_WRITES | REQUEST_LEADER | REQUEST_OPERATION},
    [REQUEST(REJECT)] = {"reject", RESPONSE(REJECT),
                         REQUEST_LEADER | REQUEST_PINNED | REQUEST_SIDE_EFFECT},

    [REQUEST(SET_ROLE)] = {"set-role", RESPONSE(SET_ROLE), REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(REMOVE_ROLE)] = {"remove-role", RESPONSE(REMOVE_ROLE),
                              REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(SET_USER)] = {"set-user", RESPONSE(SET_USER), REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(REMOVE_USER)] = {"remove-user", RESPONSE(REMOVE_USER),
                              REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(ACCESS)] = {"access", RESPONSE(ACCESS), REQUEST_LEADER},
    [REQUEST(AUTHENTICATE)] = {"authenticate", RESPONSE(AUTHENTICATE), REQUEST_LEADER},
    [REQUEST(WHO_AM_I)] = {"who-am-i", RESPONSE(WHO_AM_I), 0},
    [REQUEST(RENEW_CERTIFICATE)] = {"renew-certificate", RESPONSE(RENEW_CERTIFICATE),
                                    REQUEST_LEADER},
    [REQUEST(ROTATE_AUTHORITY)] = {"rotate-authority", RESPONSE(ROTATE_AUTHORITY), REQUEST_PINNED},
    [REQUEST(UPDATE_CERTIFICATES)] = {"update-certificates", RESPONSE(UPDATE_CERTIFICATES),
                                      REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(EDIT_ACCESS)] = {"edit-access", RESPONSE(EDIT_ACCESS),
                              REQUEST_WRITES | REQUEST_LEADER},

    [REQUEST(CREATE_INVITATION)] = {"create-invitation", RESPONSE(CREATE_INVITATION),
                                    REQUEST_WRITES | REQUEST_LEADER},
    [REQUEST(INVITATIONS)] = {"invitations", RESPONSE(INVITATIONS), REQUEST_LEADER},
    [REQUEST(REVOKE_INVITATION)] = {"revoke-invitation", RESPONSE(REVOKE_INVITATION),
                                    REQUEST_WRITES | REQUEST_LEADER | REQUEST_REPEATABLE},
    /* The next two requests are not forwarded. The node that receives one carries it out by sending
     * other requests. */
    [REQUEST(USE_INVITATION)] = {"use-invitation", RESPONSE(USE_INVITATION),
                                 REQUEST_PINNED | REQUEST_SIDE_EFFECT},
    [REQUEST(ADD_INVITED_VOTER)] = {"add-invited-voter", RESPONSE(CONFIGURATION),
                                    REQUEST_PINNED | REQUEST_SIDE_EFFECT},
    [REQUEST(UPDATE_INVITATION)] = {"update-invitation", RESPONSE(UPDATE_INVITATION),
                                    REQUEST_WRITES | REQUEST_LEADER | REQUEST_REPEATABLE},

    [REQUEST(UPDATE_MEMBERS)] = {"update-members", RESPONSE(UPDATE_MEMBERS),
                                 REQUEST_WRITES | REQUEST_LEADER | REQUEST_REPEATABLE},
    [REQUEST(HASH)] = {"hash", RESPONSE(HASH), REQUEST_PINNED},
    [REQUEST(VERIFY)] = {"verify", RESPONSE(VERIFY), REQUEST_LEADER | REQUEST_PINNED},
    [REQUEST(USAGE)] = {"usage", RESPONSE(USAGE), REQUEST_LEADER | REQUEST_PINNED},
};

const struct request_kind *request_kind(Raftkv__V1__Request__BodyCase body) {
    return (unsigned)body < REQUEST_BODY_LIMIT && kinds[body].name ? &kinds[body] : NULL;
}

static bool has_flag(Raftkv__V1__Request__BodyCase body, unsigned flag) {
    return (unsigned)body < REQUEST_BODY_LIMIT && (kinds[body].flags & flag);
}

static bool is_of_kind(const Raftkv__V1__TransactionOperation *operation, void *kind) {
    return operation->body_case == *(Raftkv__V1__TransactionOperation__BodyCase *)kind;
}

static bool transaction_has(const Raftkv__V1__TransactionRequest *transaction,
                            Raftkv__V1__TransactionOperation__BodyCase kind) {
    return transaction_any(transaction, is_of_kind, &kind);
}

bool transaction_only_reads(const Raftkv__V1__TransactionRequest *transaction) {
    return !transaction_has(transaction, RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT) &&
           !transaction_has(transaction, RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE);
}

bool request_writes(const Raftkv__V1__Request *request) {
    if (request->body_case == REQUEST(TRANSACTION))
        return !transaction_only_reads(request->transaction);
    return has_flag(request->body_case, REQUEST_WRITES);
}

bool request_has_effect(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case REQUEST(ROTATE_AUTHORITY):
        return request->rotate_authority->rotation;
    case REQUEST(OPERATION):
        return request->operation->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_CANCEL;
    default:
        return request_writes(request) || has_flag(request->body_case, REQUEST_SIDE_EFFECT);
    }
}

bool request_grows(const Raftkv__V1__Request *request) {
    if (request->body_case == REQUEST(TRANSACTION))
        return transaction_has(request->transaction, RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT);
    return has_flag(request->body_case, REQUEST_GROWS);
}

bool request_needs_leader(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case REQUEST(GET):
        return !request->get->stale;
    case REQUEST(LIST):
        return !request->list->stale;
    case REQUEST(TRANSACTION):
        return !request->transaction->stale;
    case REQUEST(HISTORY):
        return !request->history->stale;
    case REQUEST(REVISION_TIME):
        return !request->revision_time->stale;
    case REQUEST(MEMBERS):
        return !request->members->stale;
    case REQUEST(USAGE):
        return !request->usage->stale;
    default:
        return has_flag(request->body_case, REQUEST_LEADER);
    }
}

bool request_is_operation(Raftkv__V1__Request__BodyCase body) {
    return has_flag(body, REQUEST_OPERATION);
}

bool request_is_public(Raftkv__V1__Request__BodyCase body) {
    return has_flag(body, REQUEST_PUBLIC);
}

bool request_has_password(const Raftkv__V1__Request *request) {
    return request->body_case == REQUEST(AUTHENTICATE) ||
           (request->body_case == REQUEST(SET_USER) && request->set_user->password[0]);
}

bool request_has_proof(const Raftkv__V1__Request *request) {
    return request->body_case == REQUEST(USE_INVITATION) ||
           request->body_case == REQUEST(ADD_INVITED_VOTER);
}

bool request_may_repeat(const Raftkv__V1__Request *request) {
    return !request_writes(request) || has_flag(request->body_case, REQUEST_REPEATABLE);
}

bool request_may_move(const Raftkv__V1__Request *request) {
    return request_may_repeat(request) && !has_flag(request->body_case, REQUEST_PINNED);
}

bool request_awaits(const Raftkv__V1__Request *request) {
    return request->body_case == REQUEST(OPERATION) &&
           request->operation->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_AWAIT;
}

bool request_is_deferrable(const Raftkv__V1__Request *request) {
    return request->body_case == REQUEST(REVOKE_LEASE) && request->revoke_lease->deferrable;
}

static bool events_fit(Raftkv__V1__Event *const *events, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!events[i]->item)
            return false;
    return true;
}

bool changes_fit(const Raftkv__V1__WatchResponse *watch) {
    return events_fit(watch->events, watch->n_events);
}

bool response_fits(Raftkv__V1__Request__BodyCase request, bool awaits,
                   const Raftkv__V1__Response *response) {
    const struct request_kind *kind = request_kind(request);

    if (!kind || response->body_case != kind->answer)
        return false;
    switch (request) {
    case REQUEST(GET):
        return response->get->item;
    case REQUEST(STATUS):
        return response->status->self;
    case REQUEST(USAGE):
        return response->usage->total;
    case REQUEST(CHANGES):
        return response->changes->through;
    case REQUEST(CREATE_INVITATION):
        return response->create_invitation->invitation;
    case REQUEST(REVOKE_INVITATION):
    case REQUEST(UPDATE_INVITATION):
        return response->revoke_invitation->invitation;
    case REQUEST(OPERATION):
        return response->operation->operation && (!awaits || response->operation->result);
    case REQUEST(HISTORY):
        return events_fit(response->history->events, response->history->n_events);
    case REQUEST(WATCH):
        return changes_fit(response->watch);
    default:
        return true;
    }
}

bool renewal_has_failed(const Raftkv__V1__RenewLeasesResponse *renewal, struct failure *ret) {
    if (renewal->n_ended == 0)
        return false;
    if (renewal->n_refused > 0)
        failure_set(ret, ERROR_NOT_FOUND,
                    "Lease %llu belongs to another user, or has a key that you may not write.",
                    (unsigned long long)renewal->refused[0]);
    else
        failure_set(ret, ERROR_NOT_FOUND, "Lease %llu does not exist.",
                    (unsigned long long)renewal->ended[0]);
    return true;
}

/* Copies only the body that is set, instead of examining every field of the union. */
Raftkv__V1__Request *request_duplicate(const Raftkv__V1__Request *request) {
    Raftkv__V1__Request *copy = xmemdup(request, sizeof *request);

    request_set_body(copy, message_copy(request_body(request)));
    return copy;
}
