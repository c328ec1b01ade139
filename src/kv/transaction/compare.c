/* Evaluates the conditions of transactions. */
#include "base/limits.h"
#include "kv/mvcc/deletes.h"
#include "kv/mvcc/item.h"
#include "kv/transaction/execution.h"
#include "store/state/history.h"

constexpr uint64_t SIGN_BIT = UINT64_C(1) << 63;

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
    case RAFTKV__V1__COMPARE__TARGET_LEASE:
        return stands(order_of(record->lease ^ SIGN_BIT, compare->lease ^ SIGN_BIT),
                      compare->relation);
    case RAFTKV__V1__COMPARE__TARGET_VALUE:
        return exists && stands(bytes_compare((struct bytes){record->value, record->value_size},
                                              bytes_in(compare->value)),
                                compare->relation);
    default:
        return stands(exists != !!compare->exists, compare->relation);
    }
}

static bool needs_value(const Raftkv__V1__Compare *compare) {
    return compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE;
}

struct range_compare {
    const Raftkv__V1__Compare *compare;
    bool any, all_hold;
};

static bool compare_key(void *data, const uint8_t *, size_t, const struct state_record *record) {
    struct range_compare *range = data;

    range->any = true;
    range->all_hold = holds(range->compare, true, record);
    return range->all_hold;
}

static int evaluate_range(struct execution *execution, const Raftkv__V1__Compare *compare,
                          bool *ret_holds) {
    struct kv_transaction *transaction = execution->transaction;
    struct range_compare range = {compare, .any = transaction->compared_any, .all_hold = true};
    struct kv_scan scan = {
        .range = kv_range_of(compare->range),
        .headers_only = !needs_value(compare),
        .resume = transaction->compare_resume,
    };
    int r = kv_scan(execution->slice, &scan, compare_key, &range);

    transaction->compare_resume = scan.resume;
    transaction->compared_any = range.any;
    if (r != 0)
        return r;
    transaction->compare_resume.size = 0;
    transaction->compared_any = false;
    *ret_holds = range.any ? range.all_hold : holds(compare, false, &(struct state_record){0});
    return 0;
}

struct search {
    const struct deletes *deletes;
    uint64_t first, last; /* revisions */
    bool existed;
};

/* Checks whether the key existed between search->first and search->last. It is called for the
 * versions that end after `first`, oldest first. Every member retains those versions. */
static bool check_version(void *data, struct bytes key, const struct state_record *record,
                          [[maybe_unused]] uint64_t end) {
    struct search *search = data;

    if (deletes_find(search->deletes, key, record->modify_revision, search->first + 1))
        return true;
    search->existed = record->modify_revision <= search->last;
    return false;
}

/* Sets *ret to whether the key was absent at all revisions from `revision` to the slice's revision.
 * `logged` and the errors are as for kv_slice_rewind(). */
static int absent_since(struct kv_slice *slice, struct bytes key, uint64_t revision, bool logged,
                        bool *ret) {
    uint8_t successor[KEY_SIZE_MAX + 1];
    const struct state_scan versions = {
        .from = key,
        .before = {successor, key.size + 1},
        .start_end = revision + 1,
        .headers_only = true,
        .with_pinned = slice->pinned,
    };
    struct search search = {.first = revision, .last = slice->revision};
    struct kv_slice past = *slice;
    struct deletes *deletes;
    int r = kv_slice_rewind(&past, revision, logged);

    if (r == 0)
        r = deletes_get(slice->state, &deletes);
    if (r != 0)
        return r;
    if (key.size == 0 || key.size > KEY_SIZE_MAX) { /* no such key can exist */
        *ret = true;
        return 0;
    }
    memcpy(successor, key.data, key.size);
    successor[key.size] = 0;
    search.deletes = deletes;
    kv_slice_spend(slice, KV_KEY_WORK);
    r = state_scan_versions(slice->state, &versions, check_version, &search);
    if (r == 0)
        *ret = !search.existed;
    return r;
}

int compare_evaluate(struct execution *execution, const Raftkv__V1__Compare *compare,
                     bool *ret_holds) {
    struct state_record record = {0};
    int r;

    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE)
        return absent_since(execution->slice, bytes_in(compare->key), compare->absent_since,
                            execution->logged, ret_holds);
    if (compare->range && execution->writer.extended)
        return evaluate_range(execution, compare, ret_holds);
    r = kv_lookup(execution->slice, bytes_in(compare->key), !needs_value(compare), &record);
    if (r != 0 && r != ERROR_NOT_FOUND)
        return r;
    *ret_holds = holds(compare, r == 0, &record);
    return 0;
}
