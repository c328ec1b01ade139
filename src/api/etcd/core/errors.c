#include "api/etcd/core/errors.h"

#include <stdcountof.h>

#define TIMED_OUT "etcdserver: request timed out"

/*
 * This uses the code Unknown, so that clients do not repeat the write. etcd sends the same text
 * with Unavailable, but gRPC libraries and proxies treat that code as safe to retry. The Go client
 * also repeats any call after Canceled or DeadlineExceeded.
 */
const struct etcd_status etcd_outcome_unknown = {RPC_UNKNOWN, TIMED_OUT};

static const struct etcd_status by_reason[] = {
    [REASON(KEY_NOT_FOUND)] = {RPC_INVALID_ARGUMENT, ETCD_KEY_NOT_FOUND},
    [REASON(LEASE_NOT_FOUND)] = {RPC_NOT_FOUND, ETCD_LEASE_NOT_FOUND},
    [REASON(LEASE_OF_OTHER_USER)] = {RPC_PERMISSION_DENIED, ETCD_PERMISSION_DENIED},
    [REASON(FUTURE_REVISION)] = {RPC_OUT_OF_RANGE,
                                 "etcdserver: mvcc: required revision is a future revision"},
    [REASON(EMPTY_KEY)] = {RPC_INVALID_ARGUMENT, ETCD_EMPTY_KEY},
    [REASON(DUPLICATE_KEY)] = {RPC_INVALID_ARGUMENT,
                               "etcdserver: duplicate key given in txn request"},
    [REASON(TOO_MANY_OPERATIONS)] = {RPC_INVALID_ARGUMENT, ETCD_TOO_MANY_OPERATIONS},
    [REASON(VALUE_PROVIDED)] = {RPC_INVALID_ARGUMENT, ETCD_VALUE_PROVIDED},
    [REASON(LEASE_PROVIDED)] = {RPC_INVALID_ARGUMENT, ETCD_LEASE_PROVIDED},
    [REASON(TTL_TOO_LARGE)] = {RPC_OUT_OF_RANGE, "etcdserver: too large lease TTL"},
    [REASON(RESULT_TOO_LARGE)] = {RPC_RESOURCE_EXHAUSTED, NULL},
};

static const struct etcd_status by_code[ERROR_CODE_COUNT] = {
    [ERROR_INVALID_ARGUMENT] = {RPC_INVALID_ARGUMENT, NULL},
    [ERROR_NOT_FOUND] = {RPC_NOT_FOUND, NULL},
    [ERROR_ALREADY_EXISTS] = {RPC_FAILED_PRECONDITION, NULL},
    [ERROR_COMPARE_FAILED] = {RPC_FAILED_PRECONDITION, NULL},
    [ERROR_NO_LEADER] = {RPC_UNAVAILABLE, ETCD_NO_LEADER},
    [ERROR_NOT_LEADER] = {RPC_UNAVAILABLE, "etcdserver: leader changed"},
    [ERROR_TIMEOUT] = {RPC_UNAVAILABLE, TIMED_OUT},
    [ERROR_TOO_LARGE] = {RPC_INVALID_ARGUMENT, ETCD_TOO_LARGE},
    /* etcd's text "too many requests" is not used, because clients do not retry after it. The Go
     * client recognizes that text regardless of the code. */
    [ERROR_BUSY] = {RPC_UNAVAILABLE, NULL},
    [ERROR_NO_SPACE] = {RPC_RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"},
    [ERROR_COMPACTED] = {RPC_OUT_OF_RANGE, ETCD_COMPACTED},
    [ERROR_UNAVAILABLE] = {RPC_UNAVAILABLE, NULL},
    [ERROR_PERMISSION_DENIED] = {RPC_PERMISSION_DENIED, ETCD_PERMISSION_DENIED},
    [ERROR_CONFIGURATION_CONFLICT] = {RPC_FAILED_PRECONDITION, NULL},
    [ERROR_WOULD_LOSE_QUORUM] = {RPC_FAILED_PRECONDITION, NULL},
    [ERROR_UNSUPPORTED] = {RPC_UNAVAILABLE, NULL}, /* until the last member is upgraded */
};

struct etcd_status etcd_unauthenticated(const struct asker *asker, bool has_token) {
    if (has_token)
        return (struct etcd_status){RPC_UNAUTHENTICATED, ETCD_INVALID_TOKEN};
    if (asker->user[0])
        return by_code[ERROR_PERMISSION_DENIED];
    return (struct etcd_status){RPC_INVALID_ARGUMENT, "etcdserver: user name is empty"};
}

struct etcd_status etcd_status_of(const Raftkv__V1__Error *error, const struct asker *asker,
                                  bool has_token) {
    size_t code = error->code, reason = error->reason;
    struct etcd_status status = {RPC_INTERNAL, NULL};

    if (error->outcome_unknown)
        return etcd_outcome_unknown;
    if (code == ERROR_UNAUTHENTICATED)
        return etcd_unauthenticated(asker, has_token);
    /* etcd has no such refusal, so its text would not explain it. */
    if (code == ERROR_PERMISSION_DENIED && asker->objection &&
        (asker->password_revision == 0 || asker->password_revision == PASSWORD_UNVERIFIED))
        return (struct etcd_status){RPC_PERMISSION_DENIED, error->message};
    if (reason < countof(by_reason) && by_reason[reason].code != RPC_OK)
        status = by_reason[reason];
    else if (code < ERROR_CODE_COUNT && by_code[code].code != RPC_OK)
        status = by_code[code];
    if (!status.text)
        status.text = error->message;
    return status;
}
