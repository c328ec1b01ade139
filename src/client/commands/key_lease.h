/* The lease of a key that is written with put --ttl=; see docs/internals/leases.md#keys-with-a-ttl.
 * The Python package follows the same rules, in _key_lease.py. */
#pragma once

#include "client/core/invocation.h"

struct key_lease {
    uint64_t id;       /* the lease for the put, which has its whole TTL left */
    uint64_t replaced; /* the lease that the key has now; 0 if it has none, or cannot be read */
};

/* Grants or renews the lease for a put. Returns an exit status. */
int key_lease_obtain(struct invocation *invocation, const char *key, bool is_conditional,
                     struct key_lease *ret);
/* Revokes the single-use lease that the put has left without a key, if there is one. `response` is
 * that of the put, or NULL. Reports no error, because the lease expires anyway. */
void key_lease_clean_up(struct invocation *invocation, const char *key,
                        const struct key_lease *lease, const Response *response);
