/*
 * A transaction is executed in two passes: decide() evaluates the conditions on all levels, and
 * execute() performs the chosen operations. Their progress is recorded in the response, so a later
 * slice skips what is already there.
 */
#include "kv/transaction/transaction.h"

#include "base/limits.h"
#include "kv/transaction/execution.h"
#include "proto/transactions.h"

static Raftkv__V1__TransactionResponse *new_response(const struct execution *execution) {
    Raftkv__V1__TransactionResponse *response = execution_allocate(execution, sizeof *response);

    raftkv__v1__transaction_response__init(response);
    response->revision = execution->writer.revision;
    return response;
}

static void add_results(const struct execution *execution, struct branch branch,
                        Raftkv__V1__TransactionResponse *response) {
    response->results =
        execution_allocate(execution, (branch.count + 1) * sizeof *response->results);
    response->n_results = branch.count;
    for (size_t i = 0; i < branch.count; i++) {
        Raftkv__V1__TransactionResult *result = execution_allocate(execution, sizeof *result);

        raftkv__v1__transaction_result__init(result);
        response->results[i] = result;
        if (!operation_is_nested(branch.operations[i]))
            continue;
        result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION;
        result->transaction = new_response(execution);
    }
}

static int choose_branch(struct execution *execution, const Raftkv__V1__TransactionRequest *request,
                         Raftkv__V1__TransactionResponse *response) {
    bool holds = true;

    while (holds && response->failed_compare < request->n_compares) {
        const Raftkv__V1__Compare *compare = request->compares[response->failed_compare];
        int r =
            execution->slice->work > 0 ? compare_evaluate(execution, compare, &holds) : KV_AGAIN;

        if (r != 0)
            return r;
        response->failed_compare += holds;
    }
    response->succeeded = holds;
    if (holds)
        response->failed_compare = 0;
    add_results(execution, transaction_branch(request, holds), response);
    return 0;
}

static int decide(struct execution *execution, const Raftkv__V1__TransactionRequest *request,
                  Raftkv__V1__TransactionResponse *response) {
    int r = response->results ? 0 : choose_branch(execution, request, response);
    struct branch branch = transaction_branch(request, response->succeeded);

    for (size_t i = 0; r == 0 && i < response->n_results; i++)
        if (operation_is_nested(branch.operations[i]))
            r = decide(execution, branch.operations[i]->transaction,
                       response->results[i]->transaction);
    return r;
}

/* Prefetches the keys of the puts among the next operations. */
static void prefetch(const struct execution *execution, struct branch branch, size_t first) {
    struct bytes keys[STATE_PREFETCH_MAX];
    size_t found = 0;

    for (size_t i = first; i < branch.count && i < first + STATE_PREFETCH_MAX; i++)
        if (branch.operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
            keys[found++] = bytes_in(branch.operations[i]->put->key);
    if (found > 1)
        state_prefetch(execution->writer.state, keys, found);
}

static int execute(struct execution *execution, const Raftkv__V1__TransactionRequest *request,
                   Raftkv__V1__TransactionResponse *response) {
    int r = 0;
    struct branch branch = transaction_branch(request, response->succeeded);

    for (size_t i = 0; r == 0 && i < response->n_results; i++) {
        const Raftkv__V1__TransactionOperation *operation = branch.operations[i];
        Raftkv__V1__TransactionResult *result = response->results[i];

        if (execution->logged && i % STATE_PREFETCH_MAX == 0)
            prefetch(execution, branch, i);
        if (operation_is_nested(operation))
            r = execute(execution, operation->transaction, result->transaction);
        else if (result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY__NOT_SET)
            r = execution->slice->work > 0 ? operation_execute(execution, operation, result)
                                           : KV_AGAIN;
    }
    return r;
}

static int execute_slice(struct execution *execution,
                         const Raftkv__V1__TransactionRequest *request) {
    struct kv_transaction *transaction = execution->transaction;
    int r;

    if (!transaction->response)
        transaction->response = new_response(execution);
    r = decide(execution, request, transaction->response);
    if (r == 0)
        r = execute(execution, request, transaction->response);
    return r != 0 ? r : execution->revision_error;
}

void kv_transaction_deinit(struct kv_transaction *transaction) {
    raftkv__v1__transaction_response__free_unpacked(TAKE(transaction->response), NULL);
    buffer_deinit(&transaction->compare_resume);
    kv_list_deinit(&transaction->list);
}

int transaction_execute(const struct writer *writer, const Raftkv__V1__TransactionRequest *request,
                        Raftkv__V1__TransactionResponse **ret) {
    ARENA_ON_STACK(scratch, 1024);
    _cleanup_(kv_transaction_deinit) struct kv_transaction transaction = {0};
    struct kv_slice slice = {
        .state = writer->state,
        .revision = writer->revision,
        .latest = true,
        .work = UINT64_MAX,
        .limited = writer->extended,
    };
    struct execution execution = {
        .transaction = &transaction,
        .slice = &slice,
        .writer = *writer,
        .logged = true,
        .scratch = ret ? NULL : &scratch,
        .allowance = {.keys = RANGE_DELETE_KEYS_MAX, .bytes = RANGE_DELETE_BYTES_MAX},
    };
    int r = execute_slice(&execution, request);

    writer->result->work += UINT64_MAX - slice.work;
    if (writer->answered)
        *writer->answered += transaction.bytes;
    if (!ret)
        transaction.response = NULL;
    else if (r == 0)
        *ret = TAKE(transaction.response);
    return r;
}

int kv_read_transaction(struct kv_slice *slice, const Raftkv__V1__TransactionRequest *request,
                        struct kv_transaction *transaction) {
    struct execution execution = {
        .transaction = transaction,
        .slice = slice,
        .writer = {.revision = slice->revision, .extended = true},
    };

    return execute_slice(&execution, request);
}
