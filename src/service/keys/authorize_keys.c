/* Determines which keys a request reads and writes. A comparison counts as a read: its result
 * reveals something about the key, and a few comparisons with "less" and "greater" reveal its whole
 * value. A test lists the fields that are checked here, and those that need no check. */
#include "service/auth/rights.h"
#include "service/keys/keys.h"

static void look_at_put(struct look *look, const Raftkv__V1__PutRequest *put) {
    look_at_key(look, KV_WRITE, put->key);
    if (put->only_if || put->previous)
        look_at_key(look, KV_READ, put->key);
}

static void look_at_delete(struct look *look, const Raftkv__V1__DeleteRequest *delete) {
    struct kv_range range;

    if (!delete->range) {
        look_at_key(look, KV_WRITE, delete->key);
        if (delete->only_if || delete->previous)
            look_at_key(look, KV_READ, delete->key);
        return;
    }
    range = kv_range_of(delete->range);
    look_at_range(look, KV_WRITE, &range);
    if (delete->previous)
        look_at_range(look, KV_READ, &range);
}

static void look_at_list(struct look *look, const Raftkv__V1__ListRequest *list) {
    struct kv_list_options options = kv_list_options_of(list);

    look_at_range(look, KV_READ, &options.range);
}

static void look_at_transaction(struct look *look,
                                const Raftkv__V1__TransactionRequest *transaction);

static void look_at_operations(struct look *look, Raftkv__V1__TransactionOperation **operations,
                               size_t count) {
    for (size_t i = 0; i < count; i++)
        switch (operations[i]->body_case) {
        case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
            look_at_key(look, KV_READ, operations[i]->get->key);
            break;
        case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
            look_at_list(look, operations[i]->list);
            break;
        case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
            look_at_put(look, operations[i]->put);
            break;
        case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
            look_at_delete(look, operations[i]->delete_);
            break;
        case RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION:
            look_at_transaction(look, operations[i]->transaction);
            break;
        default:
            look_at_unknown(look);
            break;
        }
}

static void look_at_compare(struct look *look, const Raftkv__V1__Compare *compare) {
    struct kv_range range;

    if (!compare->range) {
        look_at_key(look, KV_READ, compare->key);
        return;
    }
    range = kv_range_of(compare->range);
    look_at_range(look, KV_READ, &range);
}

static void look_at_transaction(struct look *look,
                                const Raftkv__V1__TransactionRequest *transaction) {
    for (size_t i = 0; i < transaction->n_compares; i++)
        look_at_compare(look, transaction->compares[i]);
    look_at_operations(look, transaction->operations, transaction->n_operations);
    look_at_operations(look, transaction->otherwise, transaction->n_otherwise);
}

void keys_of_put(struct look *look, const Raftkv__V1__Request *request) {
    look_at_put(look, request->put);
}

void keys_of_get(struct look *look, const Raftkv__V1__Request *request) {
    look_at_key(look, KV_READ, request->get->key);
}

void keys_of_delete(struct look *look, const Raftkv__V1__Request *request) {
    look_at_delete(look, request->delete_);
}

void keys_of_transaction(struct look *look, const Raftkv__V1__Request *request) {
    look_at_transaction(look, request->transaction);
}
