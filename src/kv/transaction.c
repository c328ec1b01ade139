/* Transactions: compares, then one of two lists of operations, whose answers are gathered. */
#include "kv/transaction.h"

#include <string.h>

#include "base/defect.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "kv/keys.h"
#include "kv/kv.h"
#include "kv/write.h"

/* What an item of an answer takes beside its key and value, encoded. */
enum { ITEM_OVERHEAD = 48 };

struct run {
    struct writer writer;
    size_t items, bytes; /* answered so far */
    struct allowance allowance;
};

static ProtobufCBinaryData copy(const uint8_t *data, size_t size) {
    return (ProtobufCBinaryData){size, size ? xmemdup(data, size) : NULL};
}

/* ---- compares ---- */

static bool stands(int order, Raftkv__V1__Relation relation) {
    switch (relation) {
    case RAFTKV__V1__RELATION__RELATION_NOT_EQUAL:
        return order != 0;
    case RAFTKV__V1__RELATION__RELATION_LESS:
        return order < 0;
    case RAFTKV__V1__RELATION__RELATION_GREATER:
        return order > 0;
    default:
        return order == 0;
    }
}

static int order_of(uint64_t a, uint64_t b) {
    return a < b ? -1 : a > b;
}

static bool holds(const Raftkv__V1__Compare *compare, bool exists,
                  const struct state_record *record) {
    switch (compare->target_case) {
    case RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION:
        return stands(order_of(record->create_revision, compare->create_revision),
                      compare->relation);
    case RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION:
        return stands(order_of(record->modify_revision, compare->modify_revision),
                      compare->relation);
    case RAFTKV__V1__COMPARE__TARGET_VERSION:
        return stands(order_of(record->version, compare->version), compare->relation);
    case RAFTKV__V1__COMPARE__TARGET_VALUE:
        return exists && stands(bytes_compare((struct bytes){record->value, record->value_size},
                                              bytes_of(compare->value)),
                                compare->relation);
    default:
        return stands(exists != !!compare->exists, compare->relation);
    }
}

/* Returns in *ret_failed how many compares there are when all hold. */
static int check_compares(struct run *run, const Raftkv__V1__TransactionRequest *request,
                          size_t *ret_failed) {
    size_t i;

    for (i = 0; i < request->n_compares; i++) {
        const Raftkv__V1__Compare *compare = request->compares[i];
        bool by_value = compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE;
        struct state_record record = {0};
        int r = (by_value ? keys_get : keys_get_header)(run->writer.state, compare->key.data,
                                                        compare->key.len, &record);

        if (r < 0)
            return r;
        if (!holds(compare, r == 0, &record))
            break;
    }
    *ret_failed = i;
    return 0;
}

/* ---- operations ---- */

static int count_item(struct run *run, size_t key_size, size_t value_size) {
    run->items++;
    run->bytes += key_size + value_size + ITEM_OVERHEAD;
    if (run->items > LIST_ITEMS_MAX)
        return KV_LIMIT_ANSWER_KEYS;
    return run->bytes > TRANSACTION_ANSWER_MAX ? KV_LIMIT_ANSWER_BYTES : 0;
}

static Raftkv__V1__KeyValue *new_item(const struct kv_item *from) {
    Raftkv__V1__KeyValue *item = xmalloc(sizeof *item);

    raftkv__v1__key_value__init(item);
    item->key = copy(from->key, from->key_size);
    item->value = copy(from->value, from->value_size);
    item->create_revision = from->create_revision;
    item->modify_revision = from->modify_revision;
    item->version = from->version;
    item->lease = from->lease;
    return item;
}

/* *ret is NULL when there is no such key. */
static int get_item(struct run *run, ProtobufCBinaryData key, Raftkv__V1__KeyValue **ret) {
    struct state_record record;
    int r = keys_get(run->writer.state, key.data, key.len, &record);

    if (r != 0)
        return r < 0 ? r : 0;
    r = count_item(run, key.len, record.value_size);
    if (r == 0)
        *ret = new_item(&(struct kv_item){
            .key = key.data,
            .key_size = key.len,
            .value = without_const(record.value),
            .value_size = record.value_size,
            .create_revision = record.create_revision,
            .modify_revision = record.modify_revision,
            .version = record.version,
            .lease = record.lease,
        });
    return r;
}

static int take_items(struct run *run, const struct kv_list *list, size_t *ret_count,
                      Raftkv__V1__KeyValue ***ret) {
    *ret = xcalloc(list->count + 1, sizeof **ret);
    for (size_t i = 0; i < list->count; i++) {
        const struct kv_item *item = &list->items[i];
        int r = count_item(run, item->key_size, item->value_size);

        if (r != 0)
            return r;
        (*ret)[i] = new_item(item);
        *ret_count = i + 1;
    }
    return 0;
}

static int run_get(struct run *run, const Raftkv__V1__GetRequest *request,
                   Raftkv__V1__TransactionResult *result) {
    Raftkv__V1__GetResponse *get = xmalloc(sizeof *get);

    raftkv__v1__get_response__init(get);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_GET;
    result->get = get;
    get->revision = run->writer.revision;
    return get_item(run, request->key, &get->item);
}

/* The continuation is the last key: the service makes one of it that clients can pass on. */
static int run_list(struct run *run, const Raftkv__V1__ListRequest *request,
                    Raftkv__V1__TransactionResult *result) {
    struct kv_list_options options = kv_list_options_of(request);
    Raftkv__V1__ListResponse *response = xmalloc(sizeof *response);
    struct kv_list list = {0};
    int r;

    raftkv__v1__list_response__init(response);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST;
    result->list = response;
    r = kv_list(run->writer.state, &options, &list);
    if (r != 0)
        return r;
    response->revision = run->writer.revision;
    if (list.more)
        response->continuation = copy(list.last.data, list.last.size);
    if (list.more)
        response->next = copy(list.next.data, list.next.size);
    if (options.count_only)
        response->count = list.count;
    else
        r = take_items(run, &list, &response->n_items, &response->items);
    kv_list_deinit(&list);
    return r;
}

static int run_put(struct run *run, const Raftkv__V1__PutRequest *request,
                   Raftkv__V1__TransactionResult *result) {
    Raftkv__V1__PutResponse *put = xmalloc(sizeof *put);
    bool existed = false;
    int r = 0;

    raftkv__v1__put_response__init(put);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT;
    result->put = put;
    if (request->previous)
        r = get_item(run, request->key, &put->previous);
    if (r == 0)
        r = write_put(&run->writer, bytes_of(request->key), bytes_of(request->value),
                      request->lease, &existed);
    put->revision = run->writer.revision;
    put->created = !existed;
    return r;
}

/* Everything in the range, or a kv_limit. */
static int take_range(struct run *run, const struct kv_range *range,
                      Raftkv__V1__DeleteResponse *response) {
    struct kv_list_options options = {
        .range = *range,
        .limit = LIST_ITEMS_MAX,
        .max_bytes = TRANSACTION_ANSWER_MAX,
    };
    struct kv_list list = {0};
    int r = kv_list(run->writer.state, &options, &list);

    if (r == 0 && list.more)
        r = list.count == LIST_ITEMS_MAX ? KV_LIMIT_ANSWER_KEYS : KV_LIMIT_ANSWER_BYTES;
    else if (r == 0)
        r = take_items(run, &list, &response->n_previous, &response->previous);
    kv_list_deinit(&list);
    return r;
}

static int delete_key(struct run *run, const Raftkv__V1__DeleteRequest *request,
                      Raftkv__V1__DeleteResponse *response) {
    Raftkv__V1__KeyValue *item = NULL;
    bool existed = false;
    int r = request->previous ? get_item(run, request->key, &item) : 0;

    if (item) {
        response->previous = xmalloc(sizeof *response->previous);
        response->previous[0] = item;
        response->n_previous = 1;
    }
    if (r == 0)
        r = write_delete(&run->writer, bytes_of(request->key), &existed);
    response->deleted = existed;
    return r;
}

static int delete_range(struct run *run, const Raftkv__V1__DeleteRequest *request,
                        Raftkv__V1__DeleteResponse *response) {
    struct kv_range range = kv_range_of(request->range);
    int r = request->previous ? take_range(run, &range, response) : 0;

    if (r == 0)
        r = write_delete_range(&run->writer, &range, &run->allowance, &response->deleted);
    return r;
}

static int run_delete(struct run *run, const Raftkv__V1__DeleteRequest *request,
                      Raftkv__V1__TransactionResult *result) {
    Raftkv__V1__DeleteResponse *response = xmalloc(sizeof *response);
    int r;

    raftkv__v1__delete_response__init(response);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE;
    result->delete_ = response;
    r = (request->range ? delete_range : delete_key)(run, request, response);
    response->revision = run->writer.revision;
    response->existed = response->deleted > 0;
    return r;
}

static int run_operation(struct run *run, const Raftkv__V1__TransactionOperation *operation,
                         Raftkv__V1__TransactionResult *result) {
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
        return run_get(run, operation->get, result);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        return run_list(run, operation->list, result);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        return run_put(run, operation->put, result);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
        return run_delete(run, operation->delete_, result);
    default:
        return 0; /* the door lets none of these in */
    }
}

/* `first` is the number of the first one for whoever looks for a value. */
static int run_operations(struct run *run, Raftkv__V1__TransactionOperation **operations,
                          size_t count, uint32_t first, Raftkv__V1__TransactionResponse *response) {
    response->results = xcalloc(count + 1, sizeof *response->results);
    for (size_t i = 0; i < count; i++) {
        Raftkv__V1__TransactionResult *result = xmalloc(sizeof *result);
        int r;

        raftkv__v1__transaction_result__init(result);
        response->results[response->n_results++] = result;
        run->writer.operation = first + (uint32_t)i;
        r = run_operation(run, operations[i], result);
        if (r != 0)
            return r;
    }
    /* Its other operations stay, and the answer is that of all. */
    if (DEFECT(TRANSACTION_IN_PART) && count > 1 &&
        operations[0]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        keys_delete(run->writer.state, operations[0]->put->key.data, operations[0]->put->key.len);
    return 0;
}

int transaction_run(const struct writer *writer, const Raftkv__V1__TransactionRequest *request,
                    Raftkv__V1__TransactionResponse **ret) {
    struct run run = {
        .writer = *writer,
        .allowance = {.keys = RANGE_DELETE_KEYS_MAX, .bytes = RANGE_DELETE_BYTES_MAX},
    };
    Raftkv__V1__TransactionResponse *response;
    size_t failed;
    int r = check_compares(&run, request, &failed);

    if (r != 0)
        return r;
    response = xmalloc(sizeof *response);
    raftkv__v1__transaction_response__init(response);
    response->revision = writer->revision;
    response->succeeded = failed == request->n_compares;
    if (response->succeeded) {
        r = run_operations(&run, request->operations, request->n_operations, 0, response);
    } else {
        response->failed_compare = (uint32_t)failed;
        r = run_operations(&run, request->otherwise, request->n_otherwise,
                           OPERATIONS_OF_TRANSACTION_MAX, response);
    }
    if (writer->answered)
        *writer->answered += run.bytes;
    if (r == 0)
        *ret = response;
    else
        raftkv__v1__transaction_response__free_unpacked(response, NULL);
    return r;
}

int kv_read_transaction(struct state *state, const Raftkv__V1__TransactionRequest *transaction,
                        Raftkv__V1__TransactionResponse **ret) {
    struct writer reader = {.state = state};
    uint64_t term;

    state_applied(state, &reader.revision, &term);
    return transaction_run(&reader, transaction, ret);
}
