/*
 * kv/transaction: evaluates comparisons and executes operations, in the log or as a sliced read. It
 * never validates or authorizes a request. May use all other folders of kv.
 */
#pragma once

#include "kv/mvcc/list.h"

/* A transaction without writes. It starts zeroed, and must be deinitialized. */
struct kv_transaction {
    Raftkv__V1__TransactionResponse *response;
    size_t items, bytes; /* the number of items and bytes in the response so far */

    /* Private: the comparison or list that the last slice did not finish. */
    struct buffer compare_resume;
    bool compared_any;
    struct kv_list list;
};
/* Executes one slice of a transaction without writes. Returns 0 when it is complete, and KV_AGAIN
 * if it needs another slice. The errors are KV_FUTURE_REVISION, ERROR_COMPACTED or a kv_limit. */
[[nodiscard]] int kv_read_transaction(struct kv_slice *slice,
                                      const Raftkv__V1__TransactionRequest *request,
                                      struct kv_transaction *transaction);
void kv_transaction_deinit(struct kv_transaction *transaction);
