/* Converts valid KV requests to native ones, which point to the same keys and values. */
#pragma once

#include "api/etcd/core/messages.h"

/* Whether a get, which is cheaper than a list, can answer the request. */
bool etcd_range_is_get(const Etcd__RangeRequest *range);
/* The most items that the response may have. */
uint64_t etcd_range_limit(const Etcd__RangeRequest *range);

Raftkv__V1__GetRequest *etcd_native_get(struct arena *arena, const Etcd__RangeRequest *range);
/* Returns a list request for the first page of the range, and for its total number of keys. */
Raftkv__V1__ListRequest *etcd_native_list(struct arena *arena, const Etcd__RangeRequest *range);
/* The request for the keys that a delete at this revision has removed. */
Raftkv__V1__ListRequest *etcd_native_deleted(struct arena *arena,
                                             const Etcd__DeleteRangeRequest *request,
                                             uint64_t revision);
Raftkv__V1__PutRequest *etcd_native_put(struct arena *arena, const Etcd__PutRequest *put);
Raftkv__V1__DeleteRequest *etcd_native_delete(struct arena *arena,
                                              const Etcd__DeleteRangeRequest *request);
Raftkv__V1__TransactionRequest *etcd_native_txn(struct arena *arena, const Etcd__TxnRequest *txn);

/* Whether the operation is a put or a delete that may change keys of the range. */
bool etcd_write_overlaps(const Etcd__RequestOp *operation, const Etcd__RangeRequest *range);
/* Whether a range in the transaction `root` can be deferred. The items of a deferred range are read
 * from the history after the transaction has run. */
bool etcd_range_is_deferrable(const Etcd__TxnRequest *root, const Etcd__RangeRequest *range);
/* Changes `native` so that each deferrable range returns only its count and its first key. Returns
 * whether any range was deferred. */
bool etcd_defer_ranges(const Etcd__TxnRequest *txn, Raftkv__V1__TransactionRequest *native);
