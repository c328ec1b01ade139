#include "proto/transactions.h"

static bool branch_any(struct branch branch, operation_test test, void *data) {
    for (size_t i = 0; i < branch.count; i++) {
        const Raftkv__V1__TransactionOperation *operation = branch.operations[i];

        if (test(operation, data) ||
            (operation_is_nested(operation) && transaction_any(operation->transaction, test, data)))
            return true;
    }
    return false;
}

bool transaction_any(const Raftkv__V1__TransactionRequest *transaction, operation_test test,
                     void *data) {
    return branch_any(transaction_branch(transaction, true), test, data) ||
           branch_any(transaction_branch(transaction, false), test, data);
}

Raftkv__V1__PutRequest *transaction_only_put(const Raftkv__V1__TransactionRequest *transaction) {
    if (transaction->n_operations != 1 || transaction->n_otherwise > 0 ||
        transaction->operations[0]->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return NULL;
    return transaction->operations[0]->put;
}

Raftkv__V1__PutRequest *request_put_with_ttl(const Raftkv__V1__Request *request) {
    Raftkv__V1__PutRequest *put = NULL;

    if (request->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        put = request->put;
    else if (request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        put = transaction_only_put(request->transaction);
    return put && put->ttl_ms > 0 ? put : NULL;
}

bool put_is_conditional(const Raftkv__V1__Request *request) {
    const Raftkv__V1__PutRequest *put = request_put_with_ttl(request);

    return put->only_if || put->ignore_value ||
           (request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION &&
            request->transaction->n_compares > 0);
}

void revision_span_add(struct revision_span *span, uint64_t revision) {
    if (revision > 0 && (span->oldest == 0 || revision < span->oldest))
        span->oldest = revision;
    if (revision > span->newest)
        span->newest = revision;
}

static void add_compares(struct revision_span *span,
                         const Raftkv__V1__TransactionRequest *request) {
    for (size_t i = 0; i < request->n_compares; i++)
        if (request->compares[i]->target_case == RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE)
            revision_span_add(span, request->compares[i]->absent_since);
}

static bool add_nested_compares(const Raftkv__V1__TransactionOperation *operation, void *span) {
    if (operation_is_nested(operation))
        add_compares(span, operation->transaction);
    return false;
}

struct revision_span transaction_compared_revisions(const Raftkv__V1__TransactionRequest *request) {
    struct revision_span span = {0};

    add_compares(&span, request);
    transaction_any(request, add_nested_compares, &span);
    return span;
}

bool transaction_has_changes(const Raftkv__V1__TransactionResponse *transaction) {
    for (size_t i = 0; i < transaction->n_results; i++)
        if (transaction_result_has_changes(transaction->results[i]))
            return true;
    return false;
}

bool transaction_result_has_changes(const Raftkv__V1__TransactionResult *result) {
    if (result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION)
        return transaction_has_changes(result->transaction);
    if (result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE)
        return result->delete_->deleted > 0;
    return result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT;
}
