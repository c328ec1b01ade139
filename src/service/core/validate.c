#include "service/core/validate.h"

#include <string.h>

#include "base/address.h"
#include "base/limits.h"
#include "base/version.h"
#include "kv/kv.h"
#include "proto/reason.h"
#include "proto/requests.h"

struct excerpt excerpt_of(const char *text) {
    struct excerpt excerpt;
    size_t n = 0;

    for (; n < EXCERPT_MAX && text[n]; n++)
        excerpt.text[n] = text[n] >= ' ' && text[n] <= '~' ? text[n] : '?';
    strcpy(excerpt.text + n, text[n] ? "..." : "");
    return excerpt;
}

int validate_ttl(uint64_t ttl_ms, struct failure *failure) {
    if (ttl_ms < LEASE_TTL_MIN_MS || ttl_ms > LEASE_TTL_MAX_MS)
        return failure_set_reason(
            failure, ERROR_INVALID_ARGUMENT,
            ttl_ms > LEASE_TTL_MAX_MS ? REASON(TTL_TOO_LARGE) : REASON(NONE),
            "A TTL of %llu ms is out of range; it must be between %d ms and %llu ms.",
            (unsigned long long)ttl_ms, LEASE_TTL_MIN_MS, LEASE_TTL_MAX_MS);
    return 0;
}

int validate_key(const ProtobufCBinaryData *key, struct failure *failure) {
    if (key->len == 0)
        return failure_set_reason(failure, ERROR_INVALID_ARGUMENT, REASON(EMPTY_KEY),
                                  "The key is empty; it must have 1 to %d bytes.", KEY_SIZE_MAX);
    if (key->len > KEY_SIZE_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The key has %zu bytes; it must have 1 to %d bytes.", key->len,
                           KEY_SIZE_MAX);
    return 0;
}

static int validate_bound(const char *name, size_t size, struct failure *failure) {
    if (size > KEY_SIZE_MAX)
        return failure_set(failure, ERROR_TOO_LARGE, "The %s has %zu bytes; the limit is %d bytes.",
                           name, size, KEY_SIZE_MAX);
    return 0;
}

int validate_range(const struct kv_range *range, struct failure *failure) {
    int r = validate_bound("prefix", range->prefix.size, failure);

    if (r == 0)
        r = validate_bound("start of the range", range->from.size, failure);
    if (r == 0)
        r = validate_bound("end of the range", range->to.size, failure);
    if (r != 0 || range->to.size == 0)
        return r;
    if (bytes_compare(range->to, range->from) <= 0)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "The range ends before it begins: 'to' must come after 'from' in byte order.");
    if (bytes_compare(range->to, range->prefix) <= 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The range is empty: 'to' must come after the prefix in byte order.");
    return 0;
}

int validate_key_range(const Raftkv__V1__KeyRange *said, struct failure *failure) {
    struct kv_range range = kv_range_of(said);

    return validate_range(&range, failure);
}

int validate_member_name(const char *name, struct failure *failure) {
    if (!member_name_valid(name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "'%s' is not a valid member name. Use " MEMBER_NAME_RULE ".",
                           excerpt_of(name).text);
    return 0;
}

int validate_peer_address(const char *peer_address, struct failure *failure) {
    if (!address_valid(peer_address))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "'%s' is not a valid peer address. Use HOST:PORT, where HOST is a name, an IPv4 "
            "address or an IPv6 address in brackets, and PORT is 1 to 65535.",
            excerpt_of(peer_address).text);
    if (address_is_wildcard(peer_address))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The peer address '%s' is a wildcard; give an address at which the "
                           "other members reach the node.",
                           excerpt_of(peer_address).text);
    return 0;
}

static int validate_session(const Raftkv__V1__Request *request, struct failure *failure) {
    if (request->session == 0 && request->number == 0 && request->answered == 0)
        return 0;
    if (request->session == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request sets 'number' or 'answered' but names no session. Set "
                           "'session' to a lease ID.");
    if (request->number == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request names a session but has no 'number'. The writes of a "
                           "session are numbered from 1.");
    if (request->answered >= request->number)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "In a session, 'number' (%llu) must be greater than 'answered' (%llu).",
                           (unsigned long long)request->number,
                           (unsigned long long)request->answered);
    if (!(request_kind(request->body_case)->flags & REQUEST_SESSION) || !request_writes(request))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Only puts, deletes, transactions that write, lease grants and lease "
                           "revocations can be part of a session.");
    return 0;
}

int validate_request(const struct request_handler *handler, const Raftkv__V1__Request *request,
                     struct failure *failure) {
    int r;

    if (!handler || !request_body(request))
        return failure_set(
            failure, ERROR_UNSUPPORTED,
            "The request has no body that raftkv %s supports; exactly one must be set.",
            raftkv_version);
    if (request->timeout_ms > REQUEST_TIMEOUT_MAX_MS)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The timeout is %u ms; the limit is %d ms (0 means %d ms).",
                           request->timeout_ms, REQUEST_TIMEOUT_MAX_MS, REQUEST_TIMEOUT_DEFAULT_MS);
    r = handler->validate ? handler->validate(request, failure) : 0;
    return r != 0 ? r : validate_session(request, failure);
}
