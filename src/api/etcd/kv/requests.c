#include "api/etcd/kv/requests.h"

#include "base/limits.h"

static uint64_t positive(int64_t number) {
    return number > 0 ? (uint64_t)number : 0;
}

/* ---- reads ---- */

bool etcd_range_is_get(const Etcd__RangeRequest *range) {
    return etcd_is_single_key(range->key, range->range_end) && range->min_mod_revision == 0 &&
           range->max_mod_revision == 0 && range->min_create_revision == 0 &&
           range->max_create_revision == 0 && !range->keys_only && !range->count_only;
}

uint64_t etcd_range_limit(const Etcd__RangeRequest *range) {
    return range->limit > 0 ? (uint64_t)range->limit : UINT64_MAX;
}

Raftkv__V1__GetRequest *etcd_native_get(struct arena *arena, const Etcd__RangeRequest *range) {
    Raftkv__V1__GetRequest *get = NATIVE_NEW(arena, get_request);

    get->key = range->key;
    get->revision = positive(range->revision);
    return get;
}

static Raftkv__V1__ListRequest *new_list(struct arena *arena, ProtobufCBinaryData key,
                                         ProtobufCBinaryData end, uint64_t revision) {
    const Raftkv__V1__KeyRange *keys = etcd_range(arena, key, end);
    Raftkv__V1__ListRequest *list = NATIVE_NEW(arena, list_request);

    list->prefix = keys->prefix;
    list->from = keys->from;
    list->to = keys->to;
    list->revision = revision;
    list->with_total = true;
    return list;
}

Raftkv__V1__ListRequest *etcd_native_list(struct arena *arena, const Etcd__RangeRequest *range) {
    Raftkv__V1__ListRequest *list =
        new_list(arena, range->key, range->range_end, positive(range->revision));

    list->count_only = range->count_only;
    if (range->count_only)
        return list;
    list->limit = (uint32_t)MIN(etcd_range_limit(range), LIST_ITEMS_MAX);
    list->max_bytes = LIST_BYTES_MAX;
    list->keys_only = range->keys_only;
    list->sort = (Raftkv__V1__SortTarget)range->sort_target; /* the numbers are the same */
    list->reverse = range->sort_order == ETCD__RANGE_REQUEST__SORT_ORDER__DESCEND;
    if (range->max_mod_revision < 0 || range->max_create_revision < 0) {
        list->min_modify_revision = UINT64_MAX; /* no key matches */
        return list;
    }
    list->min_modify_revision = positive(range->min_mod_revision);
    list->max_modify_revision = positive(range->max_mod_revision);
    list->min_create_revision = positive(range->min_create_revision);
    list->max_create_revision = positive(range->max_create_revision);
    return list;
}

Raftkv__V1__ListRequest *etcd_native_deleted(struct arena *arena,
                                             const Etcd__DeleteRangeRequest *request,
                                             uint64_t revision) {
    Raftkv__V1__ListRequest *list = new_list(arena, request->key, request->range_end, revision - 1);

    list->stale = true;
    return list;
}

/* ---- writes ---- */

Raftkv__V1__PutRequest *etcd_native_put(struct arena *arena, const Etcd__PutRequest *put) {
    Raftkv__V1__PutRequest *native = NATIVE_NEW(arena, put_request);

    native->key = put->key;
    native->value = put->value;
    native->lease = (uint64_t)put->lease;
    native->previous = put->prev_kv;
    native->ignore_value = put->ignore_value;
    native->ignore_lease = put->ignore_lease;
    return native;
}

Raftkv__V1__DeleteRequest *etcd_native_delete(struct arena *arena,
                                              const Etcd__DeleteRangeRequest *request) {
    Raftkv__V1__DeleteRequest *native = NATIVE_NEW(arena, delete_request);

    if (etcd_is_single_key(request->key, request->range_end))
        native->key = request->key;
    else
        native->range = etcd_range(arena, request->key, request->range_end);
    native->previous = request->prev_kv;
    return native;
}

/* ---- transactions ---- */

/* The maximum number of items in all lists of a transaction together. It is below LIST_ITEMS_MAX,
 * to leave space for one item from each other operation. */
enum { LISTED_ITEMS = LIST_ITEMS_MAX - TRANSACTION_PARTS_MAX };

#define RELATION(name) RAFTKV__V1__RELATION__RELATION_##name
#define TARGET(name, operand, native)  \
    [ETCD__COMPARE__COMPARE_TARGET__## \
        name] = {ETCD__COMPARE__OPERAND_##operand, RAFTKV__V1__COMPARE__TARGET_##native}

static const Raftkv__V1__Relation relations[] = {
    [ETCD__COMPARE__COMPARE_RESULT__EQUAL] = RELATION(EQUAL),
    [ETCD__COMPARE__COMPARE_RESULT__GREATER] = RELATION(GREATER),
    [ETCD__COMPARE__COMPARE_RESULT__LESS] = RELATION(LESS),
    [ETCD__COMPARE__COMPARE_RESULT__NOT_EQUAL] = RELATION(NOT_EQUAL),
};

static const struct {
    Etcd__Compare__OperandCase operand;
    Raftkv__V1__Compare__TargetCase native;
} targets[] = {
    TARGET(VERSION, VERSION, VERSION),
    TARGET(CREATE, CREATE_REVISION, CREATE_REVISION),
    TARGET(MOD, MOD_REVISION, MODIFY_REVISION),
    TARGET(VALUE, VALUE, VALUE),
    TARGET(LEASE, LEASE, LEASE),
};

/* Sets the numeric operand of a comparison. All numeric operands are in one union, so assigning
 * `version` works for any of them. */
static void set_number(Raftkv__V1__Compare *native, int64_t number) {
    native->version = (uint64_t)number;
    if (number >= 0 || native->target_case == RAFTKV__V1__COMPARE__TARGET_LEASE)
        return;
    /* The cast has put the negative operand above every revision instead of below, so reverse the
     * relation. */
    if (native->relation == RELATION(LESS))
        native->relation = RELATION(GREATER);
    else if (native->relation == RELATION(GREATER))
        native->relation = RELATION(LESS);
}

static Raftkv__V1__Compare *native_compare(struct arena *arena, const Etcd__Compare *compare) {
    bool has_operand = compare->operand_case == targets[compare->target].operand;
    Raftkv__V1__Compare *native = NATIVE_NEW(arena, compare);

    if (etcd_is_single_key(compare->key, compare->range_end))
        native->key = compare->key;
    else
        native->range = etcd_range(arena, compare->key, compare->range_end);
    native->relation = relations[compare->result];
    native->target_case = targets[compare->target].native;
    if (compare->target == ETCD__COMPARE__COMPARE_TARGET__VALUE)
        native->value = has_operand ? compare->value : bytes_field(NULL, 0);
    else
        set_number(native, has_operand ? compare->version : 0);
    return native;
}

static Raftkv__V1__TransactionRequest *native_level(struct arena *arena,
                                                    const Etcd__TxnRequest *txn, size_t shares);

static Raftkv__V1__TransactionOperation *
native_operation(struct arena *arena, const Etcd__RequestOp *operation, size_t shares) {
    Raftkv__V1__TransactionOperation *native = NATIVE_NEW(arena, transaction_operation);

    if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_PUT) {
        native->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        native->put = etcd_native_put(arena, operation->request_put);
    } else if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
        native->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
        native->delete_ = etcd_native_delete(arena, operation->request_delete_range);
    } else if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_TXN) {
        native->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION;
        native->transaction = native_level(arena, operation->request_txn, shares);
    } else if (etcd_range_is_get(operation->request_range)) {
        native->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
        native->get = etcd_native_get(arena, operation->request_range);
    } else {
        native->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
        native->list = etcd_native_list(arena, operation->request_range);
        native->list->max_bytes = MAX(LIST_BYTES_MAX / shares, 1);
        native->list->limit = MIN(native->list->limit, MAX(LISTED_ITEMS / shares, 1));
    }
    return native;
}

static bool may_list(const Etcd__RequestOp *operation) {
    return operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_TXN ||
           (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE &&
            operation->request_range->range_end.len > 0);
}

/* Converts the operations of one branch. The first pages of all lists in the transaction must fit
 * into one response, and this branch may use the fraction 1/`shares` of that response. */
static Raftkv__V1__TransactionOperation **native_branch(struct arena *arena,
                                                        Etcd__RequestOp *const *operations,
                                                        size_t count, size_t shares) {
    Raftkv__V1__TransactionOperation **native = etcd_pointers(arena, count);
    size_t lists = 0;

    for (size_t i = 0; i < count; i++)
        lists += may_list(operations[i]);
    for (size_t i = 0; i < count; i++)
        native[i] =
            native_operation(arena, operations[i], MIN(shares * MAX(lists, 1), LIST_BYTES_MAX));
    return native;
}

static Raftkv__V1__TransactionRequest *native_level(struct arena *arena,
                                                    const Etcd__TxnRequest *txn, size_t shares) {
    Raftkv__V1__TransactionRequest *native = NATIVE_NEW(arena, transaction_request);

    native->n_compares = txn->n_compare;
    native->compares = etcd_pointers(arena, txn->n_compare);
    for (size_t i = 0; i < txn->n_compare; i++)
        native->compares[i] = native_compare(arena, txn->compare[i]);
    native->n_operations = txn->n_success;
    native->operations = native_branch(arena, txn->success, txn->n_success, shares);
    native->n_otherwise = txn->n_failure;
    native->otherwise = native_branch(arena, txn->failure, txn->n_failure, shares);
    return native;
}

Raftkv__V1__TransactionRequest *etcd_native_txn(struct arena *arena, const Etcd__TxnRequest *txn) {
    return native_level(arena, txn, 1);
}

/* ---- deferred ranges ---- */

bool etcd_write_overlaps(const Etcd__RequestOp *operation, const Etcd__RangeRequest *range) {
    ProtobufCBinaryData key, end = {0};

    if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_PUT) {
        key = operation->request_put->key;
    } else if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
        key = operation->request_delete_range->key;
        end = operation->request_delete_range->range_end;
    } else {
        return false;
    }
    return !etcd_ends_before(key, end, range->key) &&
           !etcd_ends_before(range->key, range->range_end, key);
}

/* Returns the maximum number of writes to `range` in one execution of the transaction. */
static size_t count_writes(const Etcd__TxnRequest *txn, const Etcd__RangeRequest *range) {
    size_t counts[2] = {0};

    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        bool fails = i >= txn->n_success;
        const Etcd__RequestOp *operation =
            fails ? txn->failure[i - txn->n_success] : txn->success[i];

        if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_TXN)
            counts[fails] += count_writes(operation->request_txn, range);
        else
            counts[fails] += etcd_write_overlaps(operation, range);
    }
    return MAX(counts[0], counts[1]);
}

/* A range that the transaction writes twice cannot be deferred. Both writes have the same revision,
 * so the state between them cannot be read from the history. */
bool etcd_range_is_deferrable(const Etcd__TxnRequest *root, const Etcd__RangeRequest *range) {
    if (etcd_range_is_get(range) || range->keys_only || range->count_only)
        return false; /* its response has at most one value */
    return range->revision > 0 || count_writes(root, range) < 2;
}

static bool defer_level(const Etcd__TxnRequest *root, const Etcd__TxnRequest *txn,
                        Raftkv__V1__TransactionRequest *native) {
    bool deferred = false;

    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        bool fails = i >= txn->n_success;
        size_t at = fails ? i - txn->n_success : i;
        const Etcd__RequestOp *operation = (fails ? txn->failure : txn->success)[at];
        Raftkv__V1__TransactionOperation *made =
            (fails ? native->otherwise : native->operations)[at];

        if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_TXN) {
            deferred |= defer_level(root, operation->request_txn, made->transaction);
        } else if (operation->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE &&
                   etcd_range_is_deferrable(root, operation->request_range)) {
            made->list->keys_only = true;
            made->list->limit = 1;
            deferred = true;
        }
    }
    return deferred;
}

bool etcd_defer_ranges(const Etcd__TxnRequest *txn, Raftkv__V1__TransactionRequest *native) {
    return defer_level(txn, txn, native);
}
