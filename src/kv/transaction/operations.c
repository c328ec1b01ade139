/* Executes the gets, lists, puts and deletes of a transaction, and builds their results. */
#include "base/limits.h"
#include "kv/mvcc/item.h"
#include "kv/transaction/execution.h"

/* The encoded size of an item in a response, without its key and value. */
enum { ITEM_OVERHEAD = 48 };

static ProtobufCBinaryData copy(const uint8_t *data, size_t size) {
    return (ProtobufCBinaryData){size, size ? xmemdup(data, size) : NULL};
}

static int count_bytes(struct execution *execution, size_t bytes) {
    struct kv_transaction *transaction = execution->transaction;

    transaction->bytes += bytes;
    if (transaction->bytes > TRANSACTION_ANSWER_MAX)
        return KV_LIMIT_ANSWER_BYTES;
    if (execution->writer.response_limit > 0 &&
        transaction->bytes > execution->writer.response_limit)
        return KV_LIMIT_RESPONSE;
    return 0;
}

static int count_item(struct execution *execution, size_t key_size, size_t value_size) {
    if (++execution->transaction->items > LIST_ITEMS_MAX)
        return KV_LIMIT_ANSWER_KEYS;
    return count_bytes(execution, key_size + value_size + ITEM_OVERHEAD);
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
    item->value_size = from->omitted_size;
    return item;
}

/* Reads one key for the response. Leaves *ret unchanged if the key does not exist, or if the
 * response is not wanted. */
static int get_item(struct execution *execution, ProtobufCBinaryData key,
                    Raftkv__V1__KeyValue **ret) {
    struct state_record record;
    struct kv_item item;
    int r = execution->scratch ? kv_lookup_size(execution->slice, bytes_in(key), &record)
                               : kv_lookup(execution->slice, bytes_in(key), false, &record);

    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : r;
    r = count_item(execution, key.len, record.value_size);
    if (r != 0 || execution->scratch)
        return r;
    item = item_borrow(bytes_in(key), &record, true);
    *ret = new_item(&item);
    return 0;
}

static int take_items(struct execution *execution, const struct kv_list *list, size_t *ret_count,
                      Raftkv__V1__KeyValue ***ret) {
    if (!execution->scratch)
        *ret = xcalloc(list->count + 1, sizeof **ret);
    for (size_t i = 0; i < list->count; i++) {
        const struct kv_item *item = &list->items[i];
        int r = count_item(execution, item->key_size, item->value_size);

        if (r != 0)
            return r;
        if (execution->scratch)
            continue;
        (*ret)[i] = new_item(item);
        *ret_count = i + 1;
    }
    return 0;
}

static int execute_get(struct execution *execution, const Raftkv__V1__GetRequest *request,
                       Raftkv__V1__TransactionResult *result) {
    Raftkv__V1__GetResponse *get = execution_allocate(execution, sizeof *get);

    raftkv__v1__get_response__init(get);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_GET;
    result->get = get;
    get->revision = execution->slice->revision;
    if (execution->writer.extended && request->revision > 0)
        get->current_revision = execution->writer.revision;
    return get_item(execution, request->key, &get->item);
}

static struct kv_list_options list_options(const struct execution *execution,
                                           const Raftkv__V1__ListRequest *request) {
    struct kv_list_options options = kv_list_options_of(request);

    if (execution->writer.extended)
        return options;
    return (struct kv_list_options){
        .range = options.range,
        .reverse = options.reverse,
        .limit = options.limit,
        .max_bytes = options.max_bytes,
        .keys_only = options.keys_only,
        .count_only = options.count_only,
    };
}

/* Executes a list. The response's continuation is just the last key; the service converts it to the
 * form that clients get. */
static int execute_list(struct execution *execution, const Raftkv__V1__ListRequest *request,
                        Raftkv__V1__TransactionResult *result) {
    struct kv_list_options options = list_options(execution, request);
    struct kv_list *list = &execution->transaction->list;
    Raftkv__V1__ListResponse *response;
    int r = kv_list(execution->slice, &options, list);

    if (r != 0)
        return r;
    response = execution_allocate(execution, sizeof *response);
    raftkv__v1__list_response__init(response);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST;
    result->list = response;
    response->revision = list->revision;
    response->total = list->total;
    if (execution->writer.extended && request->revision > 0)
        response->current_revision = execution->writer.revision;
    if (list->more && !execution->scratch) {
        response->continuation = copy(list->last.data, list->last.size);
        response->next = copy(list->next.data, list->next.size);
    }
    if (options.count_only)
        response->count = list->count;
    else
        r = take_items(execution, list, &response->n_items, &response->items);
    /* Count the keys `last` and `next` too: with nested transactions, there can be enough lists for
     * their size to matter. */
    if (r == 0 && list->more && execution->writer.extended)
        r = count_bytes(execution, list->last.size + list->next.size);
    kv_list_deinit(list);
    return r;
}

static int execute_read(struct execution *execution,
                        const Raftkv__V1__TransactionOperation *operation,
                        Raftkv__V1__TransactionResult *result) {
    bool is_get = operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
    uint64_t revision = is_get ? operation->get->revision : operation->list->revision;
    bool latest = execution->slice->latest;
    int r = revision > 0 && execution->writer.extended
                ? kv_slice_rewind(execution->slice, revision, execution->logged)
                : 0;

    if (r > 0 && execution->logged) {
        execution->revision_error = execution->revision_error ?: r;
        return 0;
    }
    if (r == 0)
        r = is_get ? execute_get(execution, operation->get, result)
                   : execute_list(execution, operation->list, result);
    execution->slice->revision = execution->writer.revision;
    execution->slice->latest = latest;
    return r;
}

/* Executes a put with ignore_value or ignore_lease. */
static int update(struct execution *execution, const Raftkv__V1__PutRequest *request,
                  bool *ret_existed) {
    struct bytes key = bytes_in(request->key), value = bytes_in(request->value);
    _cleanup_free_ uint8_t *kept = NULL;
    struct writer writer = execution->writer;
    struct state_record old;
    int r = kv_lookup(execution->slice, key, !request->ignore_value, &old);

    if (r != 0)
        return r == ERROR_NOT_FOUND ? KV_NO_SUCH_KEY : r;
    if (request->ignore_value) {
        execution->kept_bytes += old.value_size;
        if (execution->kept_bytes > VALUE_SIZE_MAX)
            return KV_LIMIT_KEPT_BYTES;
        kept = copy(old.value, old.value_size).data;
        value = (struct bytes){kept, old.value_size};
    }
    if (request->ignore_lease)
        writer.user = 0; /* the key may stay with another user's lease */
    return write_put(&writer, key, value, request->ignore_lease ? old.lease : request->lease,
                     ret_existed);
}

static int execute_put(struct execution *execution, const Raftkv__V1__PutRequest *request,
                       Raftkv__V1__TransactionResult *result) {
    Raftkv__V1__PutResponse *put = execution_allocate(execution, sizeof *put);
    bool existed = false;
    int r = 0;

    raftkv__v1__put_response__init(put);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT;
    result->put = put;
    if (request->previous)
        r = get_item(execution, request->key, &put->previous);
    if (r == 0 && execution->writer.extended && (request->ignore_value || request->ignore_lease))
        r = update(execution, request, &existed);
    else if (r == 0)
        r = write_put(&execution->writer, bytes_in(request->key), bytes_in(request->value),
                      request->lease, &existed);
    if (r == 0 && request->lease > 0 && !execution->writer.extended)
        r = lease_check_old_limit(execution->writer.state, request->lease);
    put->revision = execution->writer.revision;
    put->created = !existed;
    return r;
}

/* Adds all items of the range to `previous`, or returns a kv_limit. */
static int take_range(struct execution *execution, const struct kv_range *range,
                      Raftkv__V1__DeleteResponse *response) {
    struct kv_list_options options = {
        .range = *range,
        .limit = LIST_ITEMS_MAX,
        .max_bytes = TRANSACTION_ANSWER_MAX,
    };
    struct kv_list list = {0};
    int r = kv_list(execution->slice, &options, &list);

    if (r == 0 && list.more)
        r = list.count == LIST_ITEMS_MAX ? KV_LIMIT_ANSWER_KEYS : KV_LIMIT_ANSWER_BYTES;
    else if (r == 0)
        r = take_items(execution, &list, &response->n_previous, &response->previous);
    kv_list_deinit(&list);
    return r;
}

static int delete_key(struct execution *execution, const Raftkv__V1__DeleteRequest *request,
                      Raftkv__V1__DeleteResponse *response) {
    Raftkv__V1__KeyValue *item = NULL;
    bool existed = false;
    int r = request->previous ? get_item(execution, request->key, &item) : 0;

    if (item) {
        response->previous = xmalloc(sizeof *response->previous);
        response->previous[0] = item;
        response->n_previous = 1;
    }
    if (r == 0)
        r = write_delete(&execution->writer, bytes_in(request->key), &existed);
    response->deleted = existed;
    return r;
}

static int delete_range(struct execution *execution, const Raftkv__V1__DeleteRequest *request,
                        Raftkv__V1__DeleteResponse *response) {
    struct kv_range range = kv_range_of(request->range);
    int r = request->previous ? take_range(execution, &range, response) : 0;

    if (r == 0)
        r = delete_range_in_transaction(&execution->writer, request->range, &execution->allowance,
                                        response);
    return r;
}

static int execute_delete(struct execution *execution, const Raftkv__V1__DeleteRequest *request,
                          Raftkv__V1__TransactionResult *result) {
    Raftkv__V1__DeleteResponse *response = execution_allocate(execution, sizeof *response);
    int r;

    raftkv__v1__delete_response__init(response);
    result->body_case = RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE;
    result->delete_ = response;
    r = (request->range ? delete_range : delete_key)(execution, request, response);
    response->revision = execution->writer.revision;
    response->existed = response->deleted > 0;
    return r;
}

int operation_execute(struct execution *execution,
                      const Raftkv__V1__TransactionOperation *operation,
                      Raftkv__V1__TransactionResult *result) {
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        return execute_read(execution, operation, result);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        return execute_put(execution, operation->put, result);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
        return execute_delete(execution, operation->delete_, result);
    default:
        return 0; /* the service rejects other operations */
    }
}
