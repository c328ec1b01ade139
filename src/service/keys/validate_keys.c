#include "service/keys/validate_keys.h"

#include "base/limits.h"
#include "kv/kv.h"
#include "service/core/validate.h"
#include "service/keys/continuation.h"

static int validate_value(const ProtobufCBinaryData *value, struct failure *failure) {
    if (value->len > VALUE_SIZE_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The value has %zu bytes; the limit is %d bytes.", value->len,
                           VALUE_SIZE_MAX);
    return 0;
}

/* ---- compares ---- */

static int validate_target(const Raftkv__V1__Compare *compare, struct failure *failure) {
    bool ordered = compare->relation != RAFTKV__V1__RELATION__RELATION_EQUAL &&
                   compare->relation != RAFTKV__V1__RELATION__RELATION_NOT_EQUAL;

    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET__NOT_SET)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A comparison has no target. Set one of exists, create_revision, "
                           "modify_revision, version and value.");
    if ((unsigned)compare->relation > RAFTKV__V1__RELATION__RELATION_GREATER)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A comparison has the unknown relation %u. Use equal (0), not equal "
                           "(1), less (2) or greater (3).",
                           (unsigned)compare->relation);
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_EXISTS && ordered)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "A comparison of 'exists' must use equal or not equal, not less or greater.");
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE)
        return validate_value(&compare->value, failure);
    return 0;
}

static int validate_compare(const Raftkv__V1__Compare *compare, struct failure *failure) {
    int r = validate_key(&compare->key, failure);

    return r != 0 ? r : validate_target(compare, failure);
}

/* The condition of a put or delete; NULL: none. */
static int validate_condition(const Raftkv__V1__Compare *only_if, struct failure *failure) {
    if (!only_if)
        return 0;
    if (only_if->key.len > 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The condition of a put or delete applies to its own key and must not "
                           "name one. Use a transaction to compare other keys.");
    return validate_target(only_if, failure);
}

/* Whether the log can take it as one entry. */
static int validate_size(size_t size, struct failure *failure) {
    if (size > ENTRY_SIZE_MAX - 64)
        return failure_set(
            failure, ERROR_TOO_LARGE,
            "The keys, values and comparisons total %zu bytes; the limit for one write is %d.",
            size, ENTRY_SIZE_MAX - 64);
    return 0;
}

/* ---- single keys ---- */

int validate_put(const Raftkv__V1__PutRequest *put, struct failure *failure) {
    int r = validate_key(&put->key, failure);

    if (r == 0)
        r = validate_value(&put->value, failure);
    if (r == 0)
        r = validate_condition(put->only_if, failure);
    if (r == 0 && put->only_if)
        r = validate_size(raftkv__v1__put_request__get_packed_size(put) + put->key.len, failure);
    return r;
}

int validate_get(const Raftkv__V1__GetRequest *get, struct failure *failure) {
    return validate_key(&get->key, failure);
}

/* ---- ranges ---- */

int validate_delete(const Raftkv__V1__DeleteRequest *delete, struct failure *failure) {
    struct kv_range range;
    int r;

    if (!delete->range) {
        r = validate_key(&delete->key, failure);
        return r != 0 ? r : validate_condition(delete->only_if, failure);
    }
    if (delete->key.len > 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A delete takes a key or a range, not both.");
    if (delete->only_if)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A range delete cannot have a condition. Use a transaction instead.");
    range = kv_range_of(delete->range);
    return validate_range(&range, failure);
}

int validate_list(const Raftkv__V1__ListRequest *list, struct failure *failure) {
    uint32_t most = list->count_only ? COUNT_KEYS_MAX : LIST_ITEMS_MAX;
    const struct kv_list_options options = kv_list_options_of(list);
    int r = validate_range(&options.range, failure);

    if (r != 0)
        return r;
    if (list->limit > most)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A page of %u %s is too large; the limit is %u (0 means %u).",
                           list->limit, list->count_only ? "counted keys" : "items", most,
                           list->count_only ? most : LIST_ITEMS_DEFAULT);
    if (list->max_bytes > LIST_BYTES_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A page of %llu bytes is too large; the limit is %d (0 means %d).",
                           (unsigned long long)list->max_bytes, LIST_BYTES_MAX, LIST_BYTES_DEFAULT);
    if (list->continuation.len > CONTINUATION_SIZE_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The continuation has %zu bytes; the limit is %d. Pass the continuation "
                           "from the previous page.",
                           list->continuation.len, CONTINUATION_SIZE_MAX);
    return 0;
}

/* ---- transactions ---- */

static int validate_operation(const Raftkv__V1__TransactionOperation *operation,
                              struct failure *failure) {
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
        if (operation->get->stale || operation->get->min_revision > 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "A get in a transaction cannot use stale or min_revision.");
        return validate_get(operation->get, failure);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        if (operation->list->stale || operation->list->min_revision > 0 ||
            operation->list->continuation.len > 0)
            return failure_set(
                failure, ERROR_INVALID_ARGUMENT,
                "A list in a transaction cannot use stale, min_revision or a continuation.");
        return validate_list(operation->list, failure);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        if (operation->put->only_if)
            break;
        return validate_put(operation->put, failure);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
        if (operation->delete_->only_if)
            break;
        return validate_delete(operation->delete_, failure);
    default:
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Each operation of a transaction must be a get, list, put or delete.");
    }
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "A put or delete in a transaction cannot have a condition of its own. Add "
                       "it to the transaction's comparisons.");
}

/* What an operation writes, as a range or a single key; false: nothing. */
static bool get_written(const Raftkv__V1__TransactionOperation *operation, struct bytes *ret_key,
                        struct kv_range *ret_range) {
    *ret_key = (struct bytes){0};
    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        *ret_key = bytes_of(operation->put->key);
    else if (operation->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
        return false;
    else if (operation->delete_->range)
        *ret_range = kv_range_of(operation->delete_->range);
    else
        *ret_key = bytes_of(operation->delete_->key);
    return true;
}

static bool write_the_same(const Raftkv__V1__TransactionOperation *a,
                           const Raftkv__V1__TransactionOperation *b) {
    struct bytes a_key, b_key;
    struct kv_range a_range, b_range;

    if (!get_written(a, &a_key, &a_range) || !get_written(b, &b_key, &b_range))
        return false;
    if (a_key.size > 0 && b_key.size > 0)
        return bytes_compare(a_key, b_key) == 0;
    if (a_key.size > 0)
        return range_holds(&b_range, a_key);
    if (b_key.size > 0)
        return range_holds(&a_range, b_key);
    return !ranges_are_apart(&a_range, &b_range);
}

static int validate_operations(Raftkv__V1__TransactionOperation **operations, size_t count,
                               struct failure *failure) {
    if (count > OPERATIONS_OF_TRANSACTION_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A branch of the transaction has %zu operations; the limit is %d.",
                           count, OPERATIONS_OF_TRANSACTION_MAX);
    for (size_t i = 0; i < count; i++) {
        int r = validate_operation(operations[i], failure);

        if (r != 0)
            return r;
        for (size_t j = 0; j < i; j++)
            if (write_the_same(operations[i], operations[j]))
                return failure_set(failure, ERROR_INVALID_ARGUMENT,
                                   "Operations %zu and %zu of the transaction write the same key; "
                                   "a branch can write each key only once.",
                                   j + 1, i + 1);
    }
    return 0;
}

int validate_transaction(const Raftkv__V1__TransactionRequest *transaction,
                         struct failure *failure) {
    int r = 0;

    if (transaction->n_compares + transaction->n_operations + transaction->n_otherwise == 0)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "The transaction is empty; it needs at least one comparison or operation.");
    if (transaction->n_compares > OPERATIONS_OF_TRANSACTION_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The transaction has %zu comparisons; the limit is %d.",
                           transaction->n_compares, OPERATIONS_OF_TRANSACTION_MAX);
    for (size_t i = 0; r == 0 && i < transaction->n_compares; i++)
        r = validate_compare(transaction->compares[i], failure);
    if (r == 0)
        r = validate_operations(transaction->operations, transaction->n_operations, failure);
    if (r == 0)
        r = validate_operations(transaction->otherwise, transaction->n_otherwise, failure);
    if (r == 0)
        r = validate_size(raftkv__v1__transaction_request__get_packed_size(transaction), failure);
    return r;
}
