#pragma once

#include "api/etcd/core/call.h"

/* Answers a Txn call. Lists and counts that the transaction has cut short are completed from the
 * history, which the call must hold. `deferred`: it was changed by etcd_defer_ranges(). */
void etcd_reply_txn(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction,
                    bool deferred);
