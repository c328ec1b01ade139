/* The ID is derived from the key and the TTL. A repeated put thus leaves no unused leases behind,
 * and never renews the lease that another program has attached to the key. */
#include "client/commands/key_lease.h"

#include <inttypes.h>
#include <openssl/sha.h>

static uint64_t derive_lease_id(const char *key, uint64_t ttl_ms) {
    _cleanup_free_ char *text = xasprintf("%" PRIu64 " %s", ttl_ms, key);
    uint8_t digest[SHA256_DIGEST_LENGTH];
    uint64_t id = 0;

    SHA256((const uint8_t *)text, strlen(text), digest);
    for (size_t i = 0; i < sizeof id; i++)
        id = id << 8 | digest[i];
    return id >> 11; /* readers of JSON keep 53 bits */
}

/* `id` is 0 for any. *ret is 0 if that ID is in use. A grant that is sent twice does no harm. */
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
    if (r == 0 && id > 0 && response_code(response) == ERROR_ALREADY_EXISTS)
        return 0;
    status = fail_call(invocation, r, response, &failure);
    if (status == 0)
        *ret = response->grant_lease->lease;
    return status;
}

/* *ret is 0 if the lease does not exist, is another user's, or has another TTL. */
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

int key_lease_obtain(struct invocation *invocation, const char *key, bool reuse, uint64_t *ret) {
    uint64_t id = derive_lease_id(key, invocation->arguments->key_ttl_ms);
    int status;

    invocation_restart_timeout(invocation);
    if (!reuse)
        return grant_lease(invocation, 0, ret);
    status = renew_lease(invocation, id, ret);
    if (status != 0 || *ret > 0)
        return status;
    status = grant_lease(invocation, id, ret);
    if (status != 0 || *ret > 0)
        return status;
    return grant_lease(invocation, 0, ret);
}
