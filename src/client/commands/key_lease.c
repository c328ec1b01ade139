/* put --ttl= uses two kinds of lease. A reusable lease has an ID that is derived from the key and
 * the TTL. Each put renews it, and no put revokes it. A single-use lease serves one put, and is
 * revoked by the next put of the key. Repeated puts thus leave no unused leases behind, and never
 * touch the lease of another program. */
#include "client/commands/key_lease.h"

#include <inttypes.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "base/limits.h"

enum {
    REUSABLE_IDS = 8, /* for one key and TTL; each user who writes the key needs one */
    RANDOM_BITS = 24, /* in the ID of a single-use lease */
};

static uint64_t derive_lease_id(const char *key, uint64_t ttl_ms) {
    _cleanup_free_ char *text = xasprintf("%" PRIu64 " %s", ttl_ms, key);
    uint8_t digest[SHA256_DIGEST_LENGTH];
    uint64_t id = 0;

    SHA256((const uint8_t *)text, strlen(text), digest);
    for (size_t i = 0; i < sizeof id; i++)
        id = id << 8 | digest[i];
    return id >> 11; /* JSON parsers keep only 53 bits of a number */
}

/* Returns the upper bits of the ID of every single-use lease for `key`. Such IDs are lower than the
 * lease IDs that the cluster generates. */
static uint64_t single_use_mark(const char *key) {
    return derive_lease_id(key, 0) >> (RANDOM_BITS + 1);
}

/* Grants a lease with this ID, and sets *ret to the ID, or to 0 if the ID is already in use. The
 * request is safe to retry, because a second grant does no harm. */
static int grant_lease(struct invocation *invocation, uint64_t id, uint64_t *ret) {
    Raftkv__V1__GrantLeaseRequest body = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r, status;

    body.lease = id;
    body.ttl_ms = invocation->arguments->key_ttl_ms;
    r = transport_call_again(invocation->transport,
                             transport_now() + invocation->arguments->timeout_ms,
                             REQUEST_OF(GRANT_LEASE, grant_lease, &body), &response, &failure);
    *ret = 0;
    if (r == 0 && response_code(response) == ERROR_ALREADY_EXISTS)
        return 0;
    status = fail_call(invocation, r, response, &failure);
    if (status == 0)
        *ret = response->grant_lease->lease;
    return status;
}

/* Renews the lease `id`, and sets *ret to `id`. Sets *ret to 0 instead if the lease does not exist,
 * belongs to another user, or has a TTL other than --ttl=. */
static int renew_lease(struct invocation *invocation, uint64_t id, uint64_t *ret) {
    Raftkv__V1__RenewLeasesRequest body = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    const Raftkv__V1__RenewLeasesResponse *renewed;
    int status;

    body.leases = &id;
    body.n_leases = 1;
    body.with_ttl = true;
    status = invocation_call(invocation, REQUEST_OF(RENEW_LEASES, renew_leases, &body), &response);
    if (status != 0)
        return status;
    renewed = response->renew_leases;
    *ret =
        renewed->n_ttl_ms == 1 && renewed->ttl_ms[0] == invocation->arguments->key_ttl_ms ? id : 0;
    return 0;
}

/* Requests the details of a lease. The response *ret has an error if the lease does not exist, or
 * is hidden from the user. */
static int show_lease(struct invocation *invocation, uint64_t id, Response **ret,
                      struct failure *failure) {
    Raftkv__V1__LeasesRequest body = RAFTKV__V1__LEASES_REQUEST__INIT;

    body.lease = id;
    return transport_call(invocation->transport, REQUEST_OF(LEASES, leases, &body), ret, failure);
}

static bool has_keys(const Raftkv__V1__LeasesResponse *shown) {
    return shown->n_leases > 0 && shown->leases[0]->key_count > 0;
}

/* Sets *ret to the ID of the key's lease, or to 0 if the key has no lease, does not exist, or may
 * not be read. It sends a list request, which unlike a get can omit the value. */
static int read_lease_of_key(struct invocation *invocation, const char *key, uint64_t *ret) {
    Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r, status;

    body.prefix = bytes_field_of(key);
    if (body.prefix.len < KEY_SIZE_MAX)
        body.to = bytes_field(key, body.prefix.len + 1); /* with the NUL: the next possible key */
    body.keys_only = true;
    r = transport_call(invocation->transport, REQUEST_OF(LIST, list, &body), &response, &failure);
    *ret = 0;
    if (r == 0 && response_code(response) == ERROR_PERMISSION_DENIED)
        return 0;
    status = fail_call(invocation, r, response, &failure);
    if (status == 0 && response->list->n_items > 0)
        *ret = response->list->items[0]->lease;
    return status;
}

/* Like read_lease_of_key(), but if the lease `likely` has keys, assumes that it is the key's lease.
 * That avoids reading the key: if the user may only write, a node would log each refused read. */
static int find_lease_of_key(struct invocation *invocation, const char *key, uint64_t likely,
                             uint64_t *ret) {
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r = show_lease(invocation, likely, &response, &failure);

    if (r == 0 && response_code(response) == ERROR_NOT_FOUND)
        return read_lease_of_key(invocation, key, ret);
    r = fail_call(invocation, r, response, &failure);
    if (r != 0)
        return r;
    if (!has_keys(response->leases))
        return read_lease_of_key(invocation, key, ret);
    *ret = likely;
    return 0;
}

static bool is_administrator(struct invocation *invocation) {
    Raftkv__V1__WhoAmIRequest body = RAFTKV__V1__WHO_AM_IREQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r = transport_call_checked(invocation->transport, REQUEST_OF(WHO_AM_I, who_am_i, &body),
                                   &response, &failure);

    return r == 0 && response->who_am_i->administers;
}

/* Whether the lease belongs to this user. Administrators own their leases jointly, as owner 0. */
static bool is_own_lease(struct invocation *invocation, uint64_t id) {
    _cleanup_(response_free) Response *shown = NULL;
    struct failure failure = {0};

    if (show_lease(invocation, id, &shown, &failure) != 0 || shown->error)
        return false;
    if (shown->leases->n_leases == 0 || shown->leases->leases[0]->of_other_user)
        return false;
    return shown->leases->leases[0]->owner == 0 || !is_administrator(invocation);
}

/* Renews or grants a reusable lease. Leaves lease->id at 0 if the key has another lease of this
 * user, because the key's TTL may then vary, and each TTL would leave a reusable lease behind. That
 * does not apply to another user's lease: users cannot revoke each other's single-use leases, so
 * users who write a key in turn need reusable ones. */
static int obtain_reusable(struct invocation *invocation, const char *key,
                           struct key_lease *lease) {
    const uint64_t first = derive_lease_id(key, invocation->arguments->key_ttl_ms);
    int status = find_lease_of_key(invocation, key, first, &lease->replaced);

    if (status != 0)
        return status;
    if (lease->replaced != 0 && lease->replaced - first >= REUSABLE_IDS &&
        is_own_lease(invocation, lease->replaced))
        return 0;
    for (uint64_t id = first; id < first + REUSABLE_IDS; id++) {
        status = renew_lease(invocation, id, &lease->id);
        if (status == 0 && lease->id == 0)
            status = grant_lease(invocation, id, &lease->id);
        if (status != 0 || lease->id != 0)
            return status;
    }
    return 0;
}

/* Grants a single-use lease with a random ID. Sets *ret to that ID, or to 0 if it is in use. */
static int grant_single_use(struct invocation *invocation, const char *key, uint64_t *ret) {
    uint32_t bits;

    if (RAND_bytes((uint8_t *)&bits, sizeof bits) != 1)
        return fail_local(invocation, "OpenSSL has no random numbers for the ID of a lease.");
    bits %= 1u << RANDOM_BITS;
    return grant_lease(invocation, single_use_mark(key) << RANDOM_BITS | bits, ret);
}

int key_lease_obtain(struct invocation *invocation, const char *key, bool is_conditional,
                     struct key_lease *ret) {
    struct key_lease lease = {0};
    int status;

    invocation_restart_timeout(invocation);
    /* A conditional put renews no lease, because it must not extend the key's life if its condition
     * turns out to be false. */
    status = is_conditional ? read_lease_of_key(invocation, key, &lease.replaced)
                            : obtain_reusable(invocation, key, &lease);
    while (status == 0 && lease.id == 0)
        status = grant_single_use(invocation, key, &lease.id);
    if (status == 0)
        *ret = lease;
    return status;
}

void key_lease_clean_up(struct invocation *invocation, const char *key,
                        const struct key_lease *lease, const Response *response) {
    Raftkv__V1__RevokeLeaseRequest body = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    _cleanup_(response_free) Response *shown = NULL, *revoked = NULL;
    struct failure failure = {0};

    if (!response || (response->error && response->error->outcome_unknown))
        return; /* the put may still take effect */
    body.lease = response->error ? lease->id : lease->replaced;
    if (body.lease >> RANDOM_BITS != single_use_mark(key))
        return;
    invocation_restart_timeout(invocation);
    if (show_lease(invocation, body.lease, &shown, &failure) != 0 || shown->error)
        return;
    if (has_keys(shown->leases))
        return; /* a program has attached further keys */
    (void)transport_call(invocation->transport, REQUEST_OF(REVOKE_LEASE, revoke_lease, &body),
                         &revoked, &failure);
}
