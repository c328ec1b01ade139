/* Converts native results to KV responses, which point to the same keys and values. The caller adds
 * the header. */
#pragma once

#include "api/etcd/core/messages.h"
#include "service/service.h"

Etcd__RangeResponse *etcd_get_response(struct arena *arena, const Raftkv__V1__GetResponse *get);
Etcd__RangeResponse *etcd_list_response(struct arena *arena, const Raftkv__V1__ListResponse *list);
Etcd__PutResponse *etcd_put_response(struct arena *arena, const Raftkv__V1__PutResponse *put);
Etcd__DeleteRangeResponse *etcd_delete_response(struct arena *arena,
                                                const Raftkv__V1__DeleteResponse *deleted);
/* Converts a transaction's result, and gives the nested responses their headers. */
Etcd__TxnResponse *etcd_txn_response(struct arena *arena,
                                     const Raftkv__V1__TransactionResponse *transaction);

/* The encoded size of an item in a RangeResponse or a DeleteRangeResponse; a kv_item_size. */
size_t etcd_item_size(const Raftkv__V1__KeyValue *item);
/* Returns the encoded size of a list's items plus its field `more`. `extent` must have been
 * measured with etcd_item_size(). */
uint64_t etcd_extent_size(const struct kv_extent *extent);

/* Whether the request asks for more items than this page has. */
bool etcd_list_is_partial(const Etcd__RangeRequest *range, const Raftkv__V1__ListResponse *list);
