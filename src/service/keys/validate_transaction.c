/* Validates transactions: first their size and each part, then that no key is written twice. */
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/without_const.h"
#include "kv/kv.h"
#include "proto/reason.h"
#include "proto/requests.h"
#include "proto/transactions.h"
#include "service/keys/validate_keys.h"
#include "proto/encode.h"

/* ---- parts ---- */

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
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "Each operation of a transaction must be a get, list, put, delete or transaction.");
    }
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "A put or delete in a transaction cannot have a condition of its own. Add "
                       "it to the transaction's comparisons.");
}

static int validate_count(const char *subject, size_t count, const char *unit, size_t limit,
                          struct failure *failure) {
    if (count <= limit)
        return 0;
    return failure_set_reason(failure, ERROR_INVALID_ARGUMENT, REASON(TOO_MANY_OPERATIONS),
                              "%s has %zu %s; the limit is %zu.", subject, count, unit, limit);
}

static int validate_level(const Raftkv__V1__TransactionRequest *transaction, size_t depth,
                          size_t limit, size_t *parts, struct failure *failure) {
    size_t first = transaction->n_operations, second = transaction->n_otherwise;
    int r = validate_count("The transaction", depth, "levels", TRANSACTION_DEPTH_MAX, failure);

    *parts += transaction->n_compares + first + second;
    if (r == 0)
        r = validate_count("The transaction", transaction->n_compares, "comparisons", limit,
                           failure);
    if (r == 0)
        r = validate_count("A branch of the transaction", first > second ? first : second,
                           "operations", limit, failure);
    if (r == 0 && transaction->stale && (depth > 1 || !transaction_only_reads(transaction)))
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "Only an outermost transaction without writes can be stale.");
    for (size_t i = 0; r == 0 && i < transaction->n_compares; i++)
        r = validate_compare(transaction->compares[i], failure);
    for (size_t i = 0; r == 0 && i < first + second; i++) {
        const Raftkv__V1__TransactionOperation *operation =
            i < first ? transaction->operations[i] : transaction->otherwise[i - first];

        r = operation_is_nested(operation)
                ? validate_level(operation->transaction, depth + 1, limit, parts, failure)
                : validate_operation(operation, failure);
    }
    return r;
}

/* ---- duplicate keys ---- */

static bool writes_key(const Raftkv__V1__TransactionOperation *operation, struct bytes key) {
    struct kv_range range;

    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return bytes_compare(bytes_in(operation->put->key), key) == 0;
    if (operation->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
        return false;
    if (!operation->delete_->range)
        return bytes_compare(bytes_in(operation->delete_->key), key) == 0;
    range = kv_range_of(operation->delete_->range);
    return range_holds(&range, key);
}

/* Whether the two operations write the same key. Two deletes of one key do not count: the second
 * one just finds nothing. */
static bool collides(const Raftkv__V1__TransactionOperation *operation, void *data) {
    const Raftkv__V1__TransactionOperation *other = data;

    if (operation_is_nested(operation))
        return false; /* transaction_any() visits the nested operations next */
    if (operation_is_nested(other))
        return transaction_any(other->transaction, collides, without_const(operation));
    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return writes_key(other, bytes_in(operation->put->key));
    return other->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
           writes_key(operation, bytes_in(other->put->key));
}

static int validate_writes(const Raftkv__V1__TransactionRequest *transaction,
                           struct failure *failure);

/* Returns the hash of a put's key, or 0 for other operations. Two puts with different hashes write
 * different keys, so the search for duplicate keys need not compare them. */
static uint32_t hash_of_put(const Raftkv__V1__TransactionOperation *operation) {
    if (operation->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return 0;
    return crc32c(0, operation->put->key.data, operation->put->key.len);
}

static bool operations_collide(const Raftkv__V1__TransactionOperation *operation,
                               Raftkv__V1__TransactionOperation *other) {
    return operation_is_nested(operation) ? transaction_any(operation->transaction, collides, other)
                                          : collides(operation, other);
}

static int validate_branch_writes(struct branch branch, struct failure *failure) {
    uint32_t hashes[TRANSACTION_PARTS_MAX];

    for (size_t i = 0; i < branch.count; i++) {
        const Raftkv__V1__TransactionOperation *operation = branch.operations[i];
        int r =
            operation_is_nested(operation) ? validate_writes(operation->transaction, failure) : 0;

        if (r != 0)
            return r;
        hashes[i] = hash_of_put(operation);
        for (size_t j = 0; j < i; j++)
            if ((hashes[i] == hashes[j] || hashes[i] == 0 || hashes[j] == 0) &&
                operations_collide(operation, branch.operations[j]))
                return failure_set_reason(
                    failure, ERROR_INVALID_ARGUMENT, REASON(DUPLICATE_KEY),
                    "Operations %zu and %zu of the transaction write the same key; "
                    "a branch can write each key only once.",
                    j + 1, i + 1);
    }
    return 0;
}

static int validate_writes(const Raftkv__V1__TransactionRequest *transaction,
                           struct failure *failure) {
    int r = validate_branch_writes(transaction_branch(transaction, true), failure);

    return r != 0 ? r : validate_branch_writes(transaction_branch(transaction, false), failure);
}

static bool has_ttl(const Raftkv__V1__TransactionOperation *operation, void *) {
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
           operation->put->ttl_ms > 0;
}

int validate_transaction(const Raftkv__V1__TransactionRequest *transaction,
                         struct failure *failure) {
    size_t parts = 0;
    size_t limit = transaction->long_lists ? TRANSACTION_PARTS_MAX : OPERATIONS_OF_TRANSACTION_MAX;
    int r = validate_level(transaction, 1, limit, &parts, failure);

    if (r == 0 && parts == 0 && !transaction->always_respond)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "The transaction is empty; it needs at least one comparison or operation.");
    if (r == 0)
        r = validate_count("The transaction", parts, "comparisons and operations on all levels",
                           TRANSACTION_PARTS_MAX, failure);
    if (r == 0 && !transaction_only_put(transaction) && transaction_any(transaction, has_ttl, NULL))
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "A put with ttl_ms must be the only operation of its transaction. For "
                        "several operations, grant a lease and put the keys with it.");
    if (r == 0)
        r = validate_size(encoded_size(&transaction->base), failure);
    return r != 0 ? r : validate_writes(transaction, failure);
}
