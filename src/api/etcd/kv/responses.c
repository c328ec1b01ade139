#include "api/etcd/kv/responses.h"

#include "api/etcd/kv/requests.h"
#include "proto/encode.h"
#include "proto/transactions.h"

Etcd__RangeResponse *etcd_get_response(struct arena *arena, const Raftkv__V1__GetResponse *get) {
    Etcd__RangeResponse *response = ETCD_NEW(arena, range_response);

    response->n_kvs = get->item ? 1 : 0;
    response->kvs = etcd_items(arena, &get->item, response->n_kvs);
    response->count = (int64_t)response->n_kvs;
    return response;
}

/* Whether further items follow. A list that only counts has no items, so the result is false. */
static bool has_more(const Raftkv__V1__ListResponse *list) {
    return list->n_items > 0 && list->continuation.len > 0;
}

bool etcd_list_is_partial(const Etcd__RangeRequest *range, const Raftkv__V1__ListResponse *list) {
    return has_more(list) && list->n_items < etcd_range_limit(range);
}

Etcd__RangeResponse *etcd_list_response(struct arena *arena, const Raftkv__V1__ListResponse *list) {
    Etcd__RangeResponse *response = ETCD_NEW(arena, range_response);

    response->n_kvs = list->n_items;
    response->kvs = etcd_items(arena, list->items, list->n_items);
    response->more = has_more(list);
    response->count = (int64_t)list->total;
    return response;
}

/* Returns the encoded size of an item in a Range or DeleteRange response; both use a tag of one
 * byte. The value itself is not read. */
size_t etcd_item_size(const Raftkv__V1__KeyValue *item) {
    ARENA_ON_STACK(arena, 256);
    Etcd__RangeResponse response = ETCD__RANGE_RESPONSE__INIT;
    Etcd__KeyValue *kv = etcd_item(&arena, item);

    kv->value.len = item->value_size;
    response.n_kvs = 1;
    response.kvs = &kv;
    return encoded_size(&response.base);
}

uint64_t etcd_extent_size(const struct kv_extent *extent) {
    Etcd__RangeResponse response = ETCD__RANGE_RESPONSE__INIT;

    response.more = extent->more;
    return extent->bytes + encoded_size(&response.base);
}

Etcd__PutResponse *etcd_put_response(struct arena *arena, const Raftkv__V1__PutResponse *put) {
    Etcd__PutResponse *response = ETCD_NEW(arena, put_response);

    response->prev_kv = etcd_item(arena, put->previous);
    return response;
}

Etcd__DeleteRangeResponse *etcd_delete_response(struct arena *arena,
                                                const Raftkv__V1__DeleteResponse *deleted) {
    Etcd__DeleteRangeResponse *response = ETCD_NEW(arena, delete_range_response);

    response->deleted = (int64_t)deleted->deleted;
    response->n_prev_kvs = deleted->n_previous;
    response->prev_kvs = etcd_items(arena, deleted->previous, deleted->n_previous);
    return response;
}

/* ---- transactions ---- */

/* The state of converting a transaction's results. Operations that precede the transaction's first
 * change report the previous revision in their headers. */
struct conversion {
    struct arena *arena;
    uint64_t revision;
    bool before_changes;
};

static Etcd__TxnResponse *convert_level(struct conversion *conversion,
                                        const Raftkv__V1__TransactionResponse *transaction);

static Etcd__ResponseOp *convert_result(struct conversion *conversion,
                                        const Raftkv__V1__TransactionResult *result) {
    struct arena *arena = conversion->arena;
    Etcd__ResponseOp *operation = ETCD_NEW(arena, response_op);
    Etcd__ResponseHeader *header = ETCD_NEW(arena, response_header);

    switch (result->body_case) {
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION:
        operation->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
        operation->response_txn = convert_level(conversion, result->transaction);
        operation->response_txn->header = header; /* etcd leaves it empty */
        return operation;
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT:
        operation->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
        operation->response_put = etcd_put_response(arena, result->put);
        operation->response_put->header = header;
        break;
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE:
        operation->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
        operation->response_delete_range = etcd_delete_response(arena, result->delete_);
        operation->response_delete_range->header = header;
        break;
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_GET:
    case RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST:
        operation->response_case = ETCD__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
        operation->response_range = result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_GET
                                        ? etcd_get_response(arena, result->get)
                                        : etcd_list_response(arena, result->list);
        operation->response_range->header = header;
        break;
    default:
        break;
    }
    if (transaction_result_has_changes(result))
        conversion->before_changes = false;
    header->revision = (int64_t)(conversion->revision - conversion->before_changes);
    return operation;
}

static Etcd__TxnResponse *convert_level(struct conversion *conversion,
                                        const Raftkv__V1__TransactionResponse *transaction) {
    Etcd__TxnResponse *response = ETCD_NEW(conversion->arena, txn_response);

    response->succeeded = transaction->succeeded;
    response->n_responses = transaction->n_results;
    response->responses = etcd_pointers(conversion->arena, transaction->n_results);
    for (size_t i = 0; i < transaction->n_results; i++)
        response->responses[i] = convert_result(conversion, transaction->results[i]);
    return response;
}

Etcd__TxnResponse *etcd_txn_response(struct arena *arena,
                                     const Raftkv__V1__TransactionResponse *transaction) {
    struct conversion conversion = {arena, transaction->revision,
                                    transaction_has_changes(transaction)};

    return convert_level(&conversion, transaction);
}
