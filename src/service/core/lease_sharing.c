#include "service/core/lease_sharing.h"

#include "proto/transactions.h"
#include "service/core/core.h"

static bool is_open(uint64_t id) {
    return id >= OPEN_LEASE_FIRST && id < OPEN_LEASE_END;
}

bool lease_is_shared(const struct service *service, uint64_t id) {
    return service->etcd_access_rules || is_open(id);
}

static bool puts_on_open_lease(const Raftkv__V1__TransactionOperation *operation, void *) {
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
           is_open(operation->put->lease);
}

/* A put with ignore_lease may use any lease. */
static bool puts_on_other_lease(const Raftkv__V1__TransactionOperation *operation, void *) {
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
           (operation->put->lease != 0 || operation->put->ignore_lease) &&
           !is_open(operation->put->lease);
}

bool write_shares_leases(const struct call *call) {
    const Raftkv__V1__Request *request = call->request;

    if (call->service->etcd_access_rules)
        return true;
    if (kv_access_is_open(call->service->access))
        return false;
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        return is_open(request->put->lease);
    case RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE:
        return is_open(request->revoke_lease->lease);
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        return transaction_any(request->transaction, puts_on_open_lease, NULL) &&
               !transaction_any(request->transaction, puts_on_other_lease, NULL);
    default:
        return false;
    }
}
