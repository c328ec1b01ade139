/* Native errors as etcd reports them. Clients recognize an error by its exact text. */
#pragma once

#include "api/rpc/rpc.h"
#include "proto/reason.h"

#define ETCD_EMPTY_KEY "etcdserver: key is not provided"
#define ETCD_KEY_NOT_FOUND "etcdserver: key not found"
#define ETCD_VALUE_PROVIDED "etcdserver: value is provided"
#define ETCD_LEASE_PROVIDED "etcdserver: lease is provided"
#define ETCD_TOO_MANY_OPERATIONS "etcdserver: too many operations in txn request"
#define ETCD_TOO_LARGE "etcdserver: request is too large"
#define ETCD_NO_CLUSTER "This node has not formed or joined a cluster yet."
#define ETCD_COMPACTED "etcdserver: mvcc: required revision has been compacted"
#define ETCD_LEASE_NOT_FOUND "etcdserver: requested lease not found"
#define ETCD_PERMISSION_DENIED "etcdserver: permission denied"
#define ETCD_INVALID_TOKEN "etcdserver: invalid auth token"
#define ETCD_NO_LEADER "etcdserver: no leader"

struct etcd_status {
    enum rpc_code code;
    const char *text;
};

/* The status of a write that has, or may have, taken effect. */
extern const struct etcd_status etcd_outcome_unknown;

/* Converts a native error. The text is static, or the error's own message if etcd has no such
 * error. */
struct etcd_status etcd_status_of(const Raftkv__V1__Error *error, const struct asker *asker,
                                  bool has_token);

/* Returns the status for a caller that is not a known user. */
struct etcd_status etcd_unauthenticated(const struct asker *asker, bool has_token);

/* Whether the response has this error. Another user's lease does not count as missing, because
 * etcd's clients would conclude that it has expired. */
static inline bool etcd_error_is(const Raftkv__V1__Response *response, enum error_code code) {
    return response->error && (enum error_code)response->error->code == code &&
           response->error->reason != REASON(LEASE_OF_OTHER_USER);
}
