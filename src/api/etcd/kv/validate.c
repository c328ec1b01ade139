#include "api/etcd/kv/validate.h"

#include <sys/param.h>

#include "api/etcd/core/errors.h"

const char *etcd_validate_range(const Etcd__RangeRequest *range) {
    if (range->key.len == 0)
        return ETCD_EMPTY_KEY;
    if ((unsigned)range->sort_order > ETCD__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        (unsigned)range->sort_target > ETCD__RANGE_REQUEST__SORT_TARGET__VALUE)
        return "etcdserver: invalid sort option";
    return NULL;
}

const char *etcd_validate_put(const Etcd__PutRequest *put) {
    if (put->key.len == 0)
        return ETCD_EMPTY_KEY;
    if (put->ignore_value && put->value.len > 0)
        return ETCD_VALUE_PROVIDED;
    if (put->ignore_lease && put->lease != 0)
        return ETCD_LEASE_PROVIDED;
    return NULL;
}

const char *etcd_validate_delete(const Etcd__DeleteRangeRequest *request) {
    return request->key.len == 0 ? ETCD_EMPTY_KEY : NULL;
}

static const char *validate_compare(const Etcd__Compare *compare) {
    if (compare->key.len == 0)
        return ETCD_EMPTY_KEY;
    if ((unsigned)compare->result > ETCD__COMPARE__COMPARE_RESULT__NOT_EQUAL)
        return "A comparison has an unknown result. Use EQUAL, GREATER, LESS or NOT_EQUAL.";
    if ((unsigned)compare->target > ETCD__COMPARE__COMPARE_TARGET__LEASE)
        return "A comparison has an unknown target. Use VERSION, CREATE, MOD, VALUE or LEASE.";
    return NULL;
}

static const char *validate_level(const Etcd__TxnRequest *txn, size_t budget);

static const char *validate_operation(const Etcd__RequestOp *operation, size_t budget) {
    switch (operation->request_case) {
    case ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return etcd_validate_range(operation->request_range);
    case ETCD__REQUEST_OP__REQUEST_REQUEST_PUT:
        return etcd_validate_put(operation->request_put);
    case ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return etcd_validate_delete(operation->request_delete_range);
    case ETCD__REQUEST_OP__REQUEST_REQUEST_TXN:
        return validate_level(operation->request_txn, budget);
    default:
        return ETCD_KEY_NOT_FOUND;
    }
}

/* Validates one level of a transaction. Its longest list of comparisons or operations may have at
 * most `budget` elements. What remains of the budget applies to the nested transactions. */
static const char *validate_level(const Etcd__TxnRequest *txn, size_t budget) {
    size_t longest = MAX(txn->n_compare, MAX(txn->n_success, txn->n_failure));
    const char *error = NULL;

    if (longest > budget)
        return ETCD_TOO_MANY_OPERATIONS;
    for (size_t i = 0; !error && i < txn->n_compare; i++)
        error = validate_compare(txn->compare[i]);
    for (size_t i = 0; !error && i < txn->n_success; i++)
        error = validate_operation(txn->success[i], budget - longest);
    for (size_t i = 0; !error && i < txn->n_failure; i++)
        error = validate_operation(txn->failure[i], budget - longest);
    return error;
}

const char *etcd_validate_txn(const Etcd__TxnRequest *txn, size_t max_operations) {
    return validate_level(txn, max_operations);
}
