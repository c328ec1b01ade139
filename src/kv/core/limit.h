/* The limits (base/limits.h) that can only be checked while a command is applied. */
#pragma once

#include "base/error.h"

/* A function that exceeds a limit returns one of these values in place of an error code, so they do
 * not overlap with enum error_code. */
enum kv_limit {
    KV_LIMIT_NONE,
    KV_LIMIT_ANSWER_KEYS = ERROR_CODE_COUNT, /* LIST_ITEMS_MAX */
    KV_LIMIT_ANSWER_BYTES,                   /* TRANSACTION_ANSWER_MAX */
    KV_LIMIT_DELETED_KEYS,                   /* RANGE_DELETE_KEYS_MAX */
    KV_LIMIT_DELETED_BYTES,                  /* RANGE_DELETE_BYTES_MAX */
    KV_LIMIT_LEASE_KEYS,                     /* LEASE_KEYS_MAX */
    KV_LIMIT_LEASE_BYTES,                    /* LEASE_BYTES_MAX */
    KV_LIMIT_LEASE_KEYS_V5,                  /* LEASE_KEYS_V5_MAX */
    KV_LIMIT_SCANNED_KEYS,                   /* TRANSACTION_SCAN_KEYS_MAX */
    KV_LIMIT_SCANNED_BYTES,                  /* TRANSACTION_SCAN_BYTES_MAX */
    KV_LIMIT_KEPT_BYTES,                     /* VALUE_SIZE_MAX, for all puts with ignore_value */
    KV_LIMIT_RESPONSE,                       /* Command.response_limit */
    KV_LIMIT_SESSION_ANSWER,                 /* SESSION_ANSWER_MAX */
    /* SESSION_WRITES_MAX. This is the only limit that is reported with ERROR_BUSY. */
    KV_LIMIT_SESSION_WRITES,
};

/* Other results that are returned in place of an error code. */
enum {
    KV_AGAIN = 100, /* the slice is used up; call again with the next one */
    KV_NO_SUCH_KEY, /* a put with ignore_value or ignore_lease found no existing key */
    KV_FUTURE_REVISION,
    KV_FOREIGN_LEASE, /* the lease belongs to another user */
};
