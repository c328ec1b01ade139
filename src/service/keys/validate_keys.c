#include "service/keys/validate_keys.h"

#include "base/limits.h"
#include "kv/kv.h"
#include "proto/reason.h"
#include "service/core/validate.h"
#include "service/keys/continuation.h"
#include "proto/encode.h"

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
                           "modify_revision, version, value, lease and absent_since.");
    if ((unsigned)compare->relation > RAFTKV__V1__RELATION__RELATION_GREATER)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A comparison has the unknown relation %u. Use equal (0), not equal "
                           "(1), less (2) or greater (3).",
                           (unsigned)compare->relation);
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_EXISTS && ordered)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "A comparison of 'exists' must use equal or not equal, not less or greater.");
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE &&
        (compare->key.len == 0 || compare->absent_since == 0 ||
         compare->relation != RAFTKV__V1__RELATION__RELATION_EQUAL))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A comparison of 'absent_since' must be part of a transaction, name one "
                           "key and a revision above 0, and use equal.");
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE)
        return validate_value(&compare->value, failure);
    return 0;
}

int validate_compare(const Raftkv__V1__Compare *compare, struct failure *failure) {
    int r;

    if (compare->range && compare->key.len > 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A comparison takes a key or a range, not both.");
    r = compare->range ? validate_key_range(compare->range, failure)
                       : validate_key(&compare->key, failure);
    return r != 0 ? r : validate_target(compare, failure);
}

/* Validates the condition of a put or delete, which may be NULL. */
static int validate_condition(const Raftkv__V1__Compare *only_if, struct failure *failure) {
    if (!only_if)
        return 0;
    if (only_if->key.len > 0 || only_if->range)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The condition of a put or delete applies to its own key and must not "
                           "name one. Use a transaction to compare other keys.");
    return validate_target(only_if, failure);
}

int validate_size(size_t size, struct failure *failure) {
    if (size > ENTRY_SIZE_MAX - 64)
        return failure_set(
            failure, ERROR_TOO_LARGE,
            "The keys, values and comparisons total %zu bytes; the limit for one write is %d.",
            size, ENTRY_SIZE_MAX - 64);
    return 0;
}

/* ---- single keys ---- */

static int validate_ttl_of_put(const Raftkv__V1__PutRequest *put, struct failure *failure) {
    if (put->lease > 0 || put->ignore_lease)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A put takes only one of ttl_ms, lease and ignore_lease.");
    return validate_ttl(put->ttl_ms, failure);
}

int validate_put(const Raftkv__V1__PutRequest *put, struct failure *failure) {
    int r = validate_key(&put->key, failure);

    if (r == 0 && put->ignore_value && put->value.len > 0)
        r = failure_set_reason(failure, ERROR_INVALID_ARGUMENT, REASON(VALUE_PROVIDED),
                               "A put takes a value or ignore_value, not both.");
    if (r == 0 && put->ignore_lease && put->lease > 0)
        r = failure_set_reason(failure, ERROR_INVALID_ARGUMENT, REASON(LEASE_PROVIDED),
                               "A put takes a lease or ignore_lease, not both.");
    if (r == 0 && put->ttl_ms > 0)
        r = validate_ttl_of_put(put, failure);
    if (r == 0)
        r = validate_value(&put->value, failure);
    if (r == 0)
        r = validate_condition(put->only_if, failure);
    if (r == 0 && put->only_if)
        r = validate_size(encoded_size(&put->base) + put->key.len, failure);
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
    if ((unsigned)list->sort > RAFTKV__V1__SORT_TARGET__SORT_TARGET_VALUE)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The sort target %u is unknown. Use key (0), version (1), create "
                           "revision (2), modify revision (3) or value (4).",
                           (unsigned)list->sort);
    if (options.sort != RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY && list->continuation.len > 0 &&
        list->revision == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "To continue a sorted list, pass the revision of its first page.");
    if (list->with_sizes && !list->keys_only)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "with_sizes requires keys_only.");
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
