#include "service/core/validate.h"

#include <string.h>

#include "base/limits.h"
#include "base/version.h"
#include "kv/kv.h"
#include "proto/requests.h"

struct excerpt excerpt_of(const char *text) {
    struct excerpt excerpt;
    size_t n = 0;

    for (; n < EXCERPT_MAX && text[n]; n++)
        excerpt.text[n] = text[n] >= ' ' && text[n] <= '~' ? text[n] : '?';
    strcpy(excerpt.text + n, text[n] ? "..." : "");
    return excerpt;
}

int validate_key(const ProtobufCBinaryData *key, struct failure *failure) {
    if (key->len == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The key is empty; a key has 1 to %d bytes.", KEY_SIZE_MAX);
    if (key->len > KEY_SIZE_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The key has %zu bytes; a key has 1 to %d bytes.", key->len,
                           KEY_SIZE_MAX);
    return 0;
}

static int validate_bound(const char *name, size_t size, struct failure *failure) {
    if (size > KEY_SIZE_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The %s has %zu bytes; it has at most %d bytes.", name, size,
                           KEY_SIZE_MAX);
    return 0;
}

int validate_range(const struct kv_range *range, struct failure *failure) {
    int r = validate_bound("prefix", range->prefix.size, failure);

    if (r == 0)
        r = validate_bound("key to begin with", range->from.size, failure);
    if (r == 0)
        r = validate_bound("key to end before", range->to.size, failure);
    if (r != 0 || range->to.size == 0)
        return r;
    if (bytes_compare(range->to, range->from) <= 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The range ends before it begins: its end (to) has to come after its "
                           "first key (from), in byte order.");
    if (bytes_compare(range->to, range->prefix) <= 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The range ends (to) before the first key with its prefix.");
    return 0;
}

int validate_key_range(const Raftkv__V1__KeyRange *said, struct failure *failure) {
    struct kv_range range = kv_range_of(said);

    return validate_range(&range, failure);
}

static int validate_session(const Raftkv__V1__Request *request, struct failure *failure) {
    if (request->session == 0 && request->number == 0 && request->answered == 0)
        return 0;
    if (request->session == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request has a number in a session, but names no session, which is "
                           "a lease.");
    if (request->number == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request names a session, but has no number in it; the writes of a "
                           "session are numbered from 1.");
    if (request->answered >= request->number)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request is write %llu of its session, and says that the writes up "
                           "to %llu are answered; only earlier ones can be.",
                           (unsigned long long)request->number,
                           (unsigned long long)request->answered);
    if (!(request_kind(request->body_case)->flags & REQUEST_SESSION) || !request_writes(request))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "Only puts, deletes, transactions that write, and grants and revocations "
            "of leases belong to a session.");
    return 0;
}

int validate_request(const struct request_handler *handler, const Raftkv__V1__Request *request,
                     struct failure *failure) {
    int r;

    /* All bodies are messages, in one union. */
    if (!handler || !request->put)
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The request has no body that raftkv %s knows; exactly one must be set.",
                           raftkv_version);
    if (request->timeout_ms > REQUEST_TIMEOUT_MAX_MS)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The timeout is %u ms; it is at most %d ms (0: %d ms).",
                           request->timeout_ms, REQUEST_TIMEOUT_MAX_MS, REQUEST_TIMEOUT_DEFAULT_MS);
    r = handler->validate ? handler->validate(request, failure) : 0;
    return r != 0 ? r : validate_session(request, failure);
}
