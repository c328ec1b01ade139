#include "api/dbus/core/actions.h"

#include "proto/requests.h"
#include "proto/transactions.h"

#define READ_KEYS "org.raftkv1.read-keys"
#define WRITE_KEYS "org.raftkv1.write-keys"

/* Comparing a value counts as reading it: a few comparisons with "less" and "greater" can reveal
 * any value. */
static bool compares_a_value(const Raftkv__V1__Compare *compare) {
    return compare && compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE;
}

static struct actions actions_of_write(bool reads) {
    return (struct actions){{WRITE_KEYS, reads ? READ_KEYS : NULL}};
}

/* Comparisons of ranges count as reads too, because they can reveal the names of keys. */
static bool compares_read(const Raftkv__V1__TransactionRequest *transaction) {
    for (size_t i = 0; i < transaction->n_compares; i++)
        if (compares_a_value(transaction->compares[i]) || transaction->compares[i]->range)
            return true;
    return false;
}

static bool operation_reads(const Raftkv__V1__TransactionOperation *operation, void *) {
    if (operation_is_nested(operation))
        return compares_read(operation->transaction);
    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return operation->put->previous;
    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
        return operation->delete_->previous;
    return true;
}

static struct actions actions_of_transaction(const Raftkv__V1__TransactionRequest *transaction,
                                             bool in_session) {
    bool reads = in_session || compares_read(transaction) ||
                 transaction_any(transaction, operation_reads, NULL);
    bool writes = !transaction_only_reads(transaction);

    return reads && !writes ? (struct actions){{READ_KEYS}} : actions_of_write(reads);
}

static struct actions actions_of_method(enum bus_permission permission, bool in_session) {
    if (permission == BUS_PERMISSION_WRITE)
        return actions_of_write(in_session);
    if (permission == BUS_PERMISSION_READ)
        return (struct actions){{READ_KEYS}};
    return (struct actions){{"org.raftkv1.manage-cluster"}};
}

struct actions actions_of(const Raftkv__V1__Request *request, enum bus_permission permission) {
    /* A write in a session counts as a read too: reusing the number of an earlier write returns
     * that write's response. */
    bool in_session = request->session > 0;

    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        return actions_of_write(in_session || request->put->previous ||
                                compares_a_value(request->put->only_if));
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        return actions_of_write(in_session || request->delete_->previous ||
                                compares_a_value(request->delete_->only_if));
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        return actions_of_transaction(request->transaction, in_session);
    default:
        return actions_of_method(permission, in_session);
    }
}
