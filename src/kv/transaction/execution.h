/* The state for executing one slice of a transaction. A transaction in the log runs in a single
 * slice. Private to this folder. */
#pragma once

#include "base/arena.h"
#include "kv/write/delete_range.h"
#include "kv/transaction/read.h"
#include "kv/write/write.h"

struct execution {
    struct kv_transaction *transaction;
    struct kv_slice *slice;
    struct writer writer;
    bool logged;
    /* Set if no caller wants the response. The response is then allocated in this arena, only
     * records the progress, and has no items. */
    struct arena *scratch;
    struct allowance allowance;
    size_t kept_bytes; /* the size of the values that puts with ignore_value have written again */
    /* The error of the first read at an unavailable revision. As in etcd, write errors take
     * precedence. */
    int revision_error;
};

/* Allocates memory for a part of the response. */
static inline void *execution_allocate(const struct execution *execution, size_t size) {
    return execution->scratch ? arena_take(execution->scratch, size) : xmalloc(size);
}

/* Evaluates a comparison. Like operation_execute(), it returns KV_AGAIN if it must be called again
 * in the next slice. */
[[nodiscard]] int compare_evaluate(struct execution *execution, const Raftkv__V1__Compare *compare,
                                   bool *ret_holds);
/* Executes a get, list, put or delete. The result has a body once it is complete. */
[[nodiscard]] int operation_execute(struct execution *execution,
                                    const Raftkv__V1__TransactionOperation *operation,
                                    Raftkv__V1__TransactionResult *result);
