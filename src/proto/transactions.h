/* Traversing transactions, which may be nested. */
#pragma once

#include "raftkv.pb-c.h"

struct branch {
    Raftkv__V1__TransactionOperation **operations;
    size_t count;
};

static inline struct branch transaction_branch(const Raftkv__V1__TransactionRequest *transaction,
                                               bool succeeded) {
    return succeeded ? (struct branch){transaction->operations, transaction->n_operations}
                     : (struct branch){transaction->otherwise, transaction->n_otherwise};
}

static inline bool operation_is_nested(const Raftkv__V1__TransactionOperation *operation) {
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION;
}

typedef bool (*operation_test)(const Raftkv__V1__TransactionOperation *operation, void *data);

/* Whether test() is true for any operation of either branch, on any level. A nested transaction is
 * tested before its operations. */
bool transaction_any(const Raftkv__V1__TransactionRequest *transaction, operation_test test,
                     void *data);

/* Returns the request's put if it has a TTL, and otherwise NULL. The request may be that put, or a
 * transaction whose only operation it is. */
Raftkv__V1__PutRequest *request_put_with_ttl(const Raftkv__V1__Request *request);
/* Whether the state decides if such a request puts its key. */
bool put_is_conditional(const Raftkv__V1__Request *request);
/* Returns the put that is the transaction's only operation, in `operations`, and otherwise NULL. */
Raftkv__V1__PutRequest *transaction_only_put(const Raftkv__V1__TransactionRequest *transaction);

/* Whether a transaction, or one of its operations, has changed any key. */
bool transaction_has_changes(const Raftkv__V1__TransactionResponse *transaction);
bool transaction_result_has_changes(const Raftkv__V1__TransactionResult *result);

/* The oldest and newest of some revisions; both are 0 if there is none. */
struct revision_span {
    uint64_t oldest, newest;
};

/* Extends the span to include `revision`, unless that is 0. */
void revision_span_add(struct revision_span *span, uint64_t revision);
/* Returns the span of the revisions in all absent_since comparisons, at any level of nesting. */
struct revision_span transaction_compared_revisions(const Raftkv__V1__TransactionRequest *request);
