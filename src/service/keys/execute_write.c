/* put, delete and transaction: one proposal each, on the leader. */
#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/read_index.h"
#include "service/core/write.h"
#include "service/keys/keys.h"
#include "service/keys/range_deletes.h"
#include "service/keys/validate_keys.h"

/* The lease of a single put; otherwise 0. */
static uint64_t lease_of(const Raftkv__V1__Request *request) {
    return request->body_case == RAFTKV__V1__REQUEST__BODY_PUT ? request->put->lease : 0;
}

static void fail_write(struct call *call, const struct kv_result *result) {
    unsigned long long lease = lease_of(call->request);

    if (result->code == ERROR_TOO_LARGE)
        fail_too_large(call, result->limit);
    else if (result->code == ERROR_BUSY)
        call_fail_with(call, ERROR_BUSY,
                       "The keys of %d deleted ranges are still being removed; nothing happened.",
                       RANGE_DELETES_MAX);
    else if (result->code == ERROR_NOT_FOUND && lease > 0)
        call_fail_with(call, ERROR_NOT_FOUND, "There is no lease %llu; nothing happened.", lease);
    else if (result->code == ERROR_NOT_FOUND)
        call_fail_with(call, ERROR_NOT_FOUND,
                       "The transaction uses a lease that does not exist; nothing happened.");
    else
        write_fail(call, result);
}

static void answer_put(struct call *call, const struct kv_result *result) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;

    put.revision = result->revision;
    put.created = !result->existed;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
    response.put = &put;
    call_answer(call, &response);
}

void answer_deleted(struct call *call, uint64_t revision, uint64_t deleted, bool at_least) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__DeleteResponse answer = RAFTKV__V1__DELETE_RESPONSE__INIT;

    call->stage = &stage_routing;
    answer.revision = revision;
    answer.existed = deleted > 0;
    answer.deleted = deleted;
    answer.at_least = at_least;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_DELETE;
    response.delete_ = &answer;
    call_answer(call, &response);
}

static void answer_written(struct call *call, const struct kv_result *result) {
    if (result->transaction)
        answer_transacted(call, result->transaction);
    else if (result->code != ERROR_OK)
        fail_write(call, result);
    else if (call->request->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        answer_put(call, result);
    else if (call->request->delete_->range)
        range_delete_answer(call, result);
    else
        answer_deleted(call, result->revision, result->existed, false);
}

static void execute_put(struct call *call) {
    const Raftkv__V1__PutRequest *put = call->request->put;
    uint8_t *data;
    size_t size;

    if (put->only_if || put->previous || put->lease > 0) {
        transaction_propose(call);
        return;
    }
    kv_encode_put(put->key.data, put->key.len, put->value.data, put->value.len, &data, &size);
    write_propose(call, data, size);
}

static void execute_delete(struct call *call) {
    const Raftkv__V1__DeleteRequest *delete = call->request->delete_;
    uint8_t *data;
    size_t size;

    if (delete->range && !delete->previous) {
        range_delete_propose(call);
        return;
    }
    if (delete->range || delete->only_if || delete->previous) {
        transaction_propose(call);
        return;
    }
    kv_encode_delete(delete->key.data, delete->key.len, &data, &size);
    write_propose(call, data, size);
}

static void execute_transaction(struct call *call) {
    if (call->writes)
        transaction_propose(call);
    else
        read_index_wait(call);
}

static bool put_without_lease(const Raftkv__V1__Request *request) {
    return request->put->lease == 0;
}

static bool delete_without_lease(const Raftkv__V1__Request *request) {
    (void)request;
    return true;
}

static int validate_put_request(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_put(request->put, failure);
}

static int validate_delete_request(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_delete(request->delete_, failure);
}

static int validate_transaction_request(const Raftkv__V1__Request *request,
                                        struct failure *failure) {
    return validate_transaction(request->transaction, failure);
}

static bool put_returns_values(const Raftkv__V1__Request *request) {
    return request->put->previous;
}

static bool delete_returns_values(const Raftkv__V1__Request *request) {
    return request->delete_->previous;
}

static bool operation_returns_values(const Raftkv__V1__TransactionOperation *operation) {
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        return operation->put->previous;
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
        return operation->delete_->previous;
    default:
        return true;
    }
}

static bool transaction_returns_values(const Raftkv__V1__Request *request) {
    const Raftkv__V1__TransactionRequest *transaction = request->transaction;

    for (size_t i = 0; i < transaction->n_operations; i++)
        if (operation_returns_values(transaction->operations[i]))
            return true;
    for (size_t i = 0; i < transaction->n_otherwise; i++)
        if (operation_returns_values(transaction->otherwise[i]))
            return true;
    return false;
}

const struct request_handler write_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_PUT,
        .needs = NEEDS_KEYS,
        .validate = validate_put_request,
        .returns_values = put_returns_values,
        .keys = keys_of_put,
        .execute = execute_put,
        .applied = answer_written,
        .without_lease = put_without_lease,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_DELETE,
        .needs = NEEDS_KEYS,
        .validate = validate_delete_request,
        .returns_values = delete_returns_values,
        .keys = keys_of_delete,
        .execute = execute_delete,
        .applied = answer_written,
        .without_lease = delete_without_lease,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_TRANSACTION,
        .needs = NEEDS_KEYS,
        .validate = validate_transaction_request,
        .returns_values = transaction_returns_values,
        .keys = keys_of_transaction,
        .execute = execute_transaction,
        .reads_state = true,
        .reader = &transaction_reader,
        .applied = answer_written,
    },
    {0},
};
