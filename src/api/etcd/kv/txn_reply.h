#pragma once

#include "api/etcd/core/call.h"

/* Answers a Txn call. Lists and counts that the transaction has cut short are completed from the
 * history, so the call must have pinned it with etcd_hold_revision(). `deferred` says that
 * etcd_defer_ranges() has changed the transaction. */
void etcd_reply_txn(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction,
                    bool deferred);
