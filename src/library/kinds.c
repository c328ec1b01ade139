#include "library/kinds.h"

#define REQUEST(name) RAFTKV__V1__REQUEST__BODY_##name
#define RESPONSE(name) RAFTKV__V1__RESPONSE__BODY_##name

static bool any_writes(Raftkv__V1__TransactionOperation *const *operations, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (operations[i]->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET &&
            operations[i]->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST)
            return true;
    return false;
}

bool request_writes(const Raftkv__V1__Request *request) {
    const Raftkv__V1__TransactionRequest *transaction = request->transaction;

    switch (request->body_case) {
    case REQUEST(GET):
    case REQUEST(LIST):
    case REQUEST(WATCH):
    case REQUEST(UNWATCH):
    case REQUEST(GRANT_LEASE): /* one that is lost ends by itself */
    case REQUEST(RENEW_LEASES):
    case REQUEST(LEASES):
    case REQUEST(STATUS):
    case REQUEST(MEMBERS):
    case REQUEST(ACCESS):
    case REQUEST(AUTHENTICATE):
    case REQUEST(WHO_AM_I):
    case REQUEST(SNAPSHOT): /* once more does no harm, as with those below */
    case REQUEST(BACKUP):
    case REQUEST(STATS):
    case REQUEST(BARRIER):
    case REQUEST(VERIFY_LEADER):
    case REQUEST(OPERATION):
    case REQUEST(OPERATIONS):
    case REQUEST(PENDING):
    case REQUEST(REJECT):
        return false;
    case REQUEST(TRANSACTION):
        return any_writes(transaction->operations, transaction->n_operations) ||
               any_writes(transaction->otherwise, transaction->n_otherwise);
    default:
        return true;
    }
}

bool request_may_move(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case REQUEST(SNAPSHOT): /* of the asked node */
    case REQUEST(BACKUP):
    case REQUEST(STATS):
    case REQUEST(OPERATION):
    case REQUEST(OPERATIONS):
    case REQUEST(BARRIER): /* takes as long as it takes */
    case REQUEST(REJECT):
        return false;
    default:
        return !request_writes(request);
    }
}

bool request_is_operation(Raftkv__V1__Request__BodyCase request) {
    switch (request) {
    case REQUEST(SNAPSHOT):
    case REQUEST(BACKUP):
    case REQUEST(ADD_VOTER):
    case REQUEST(ADD_NONVOTER):
    case REQUEST(ACCEPT):
    case REQUEST(REMOVE_SERVER):
    case REQUEST(DEMOTE_VOTER):
    case REQUEST(TRANSFER_LEADERSHIP):
        return true;
    default:
        return false;
    }
}

bool request_awaits(const Raftkv__V1__Request *request) {
    return request->body_case == REQUEST(OPERATION) &&
           request->operation->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_AWAIT;
}

bool changes_fit(const Raftkv__V1__WatchResponse *watch) {
    for (size_t i = 0; i < watch->n_events; i++)
        if (!watch->events[i]->item)
            return false;
    return true;
}

bool response_fits(Raftkv__V1__Request__BodyCase request, bool awaits,
                   const Raftkv__V1__Response *response) {
    switch (request) {
    case REQUEST(ADD_VOTER):
    case REQUEST(ADD_NONVOTER):
    case REQUEST(ACCEPT):
    case REQUEST(REMOVE_SERVER):
    case REQUEST(DEMOTE_VOTER):
        return response->body_case == RESPONSE(CONFIGURATION);
    case REQUEST(GET):
        return response->body_case == RESPONSE(GET) && response->get->item;
    case REQUEST(STATUS):
        return response->body_case == RESPONSE(STATUS) && response->status->self;
    case REQUEST(OPERATION):
        return response->body_case == RESPONSE(OPERATION) && response->operation->operation &&
               (!awaits || response->operation->result);
    case REQUEST(WATCH):
        return response->body_case == RESPONSE(WATCH) && changes_fit(response->watch);
    default: /* the others have the same field number in both messages */
        return (int)response->body_case == (int)request;
    }
}
