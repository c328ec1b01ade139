/*
 * Recognizes the writes that take a lock or enter an election. Clients build both from ordinary
 * requests: a small, conditional put with a lease. libraftkv and etcd's clients also end the key
 * with the ID of that lease. Patroni does not, so its writes are indistinguishable from Kubernetes'
 * events, and both count as LOCK_WRITE_MAYBE.
 *
 * The reserve is only a higher quota in the command.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/transactions.h"
#include "service/keys/keys.h"

struct put_summary {
    size_t bytes;
    bool is_conditional, has_other_name;
};

static bool ends_with(ProtobufCBinaryData key, const char *suffix) {
    size_t size = strlen(suffix);

    return key.len >= size && memcmp(key.data + key.len - size, suffix, size) == 0;
}

static bool is_named_after_lease(const Raftkv__V1__PutRequest *put) {
    char decimal[sizeof "18446744073709551615"], hexadecimal[sizeof decimal];

    snprintf(decimal, sizeof decimal, "%" PRIu64, put->lease);
    /* etcd's lease IDs are signed, so use the digits of the absolute value. */
    snprintf(hexadecimal, sizeof hexadecimal, "%" PRIx64,
             put->lease > INT64_MAX ? -put->lease : put->lease);
    return ends_with(put->key, decimal) || ends_with(put->key, hexadecimal);
}

/* Adds a put to the summary. Returns false if the put rules out that the write takes a lock. */
static bool add_put(struct put_summary *summary, const Raftkv__V1__PutRequest *put) {
    summary->bytes += put->key.len + put->value.len;
    if ((put->lease == 0 && put->ttl_ms == 0) || summary->bytes > LOCK_WRITE_SIZE_MAX ||
        !(summary->is_conditional || put->only_if))
        return false;
    summary->has_other_name |= put->lease == 0 || !is_named_after_lease(put);
    return true;
}

static bool rules_out_lock(const Raftkv__V1__TransactionOperation *operation, void *summary) {
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
           !add_put(summary, operation->put);
}

enum lock_write lock_write_of(const Raftkv__V1__Request *request) {
    bool is_put = request->body_case == RAFTKV__V1__REQUEST__BODY_PUT;
    struct put_summary summary = {.is_conditional =
                                      !is_put && request->transaction->n_compares > 0};

    if (is_put ? !add_put(&summary, request->put)
               : transaction_any(request->transaction, rules_out_lock, &summary))
        return LOCK_WRITE_NO;
    return summary.has_other_name ? LOCK_WRITE_MAYBE : LOCK_WRITE_YES;
}
