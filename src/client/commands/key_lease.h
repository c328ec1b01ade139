/* The lease of a key that is written with put --ttl=. */
#pragma once

#include "client/core/invocation.h"

/* Grants or renews the lease for a key, so that the lease has its whole TTL left, and stores its ID
 * in *ret. With `reuse`, the same key and TTL get the same lease each time. Returns an exit
 * status. */
int key_lease_obtain(struct invocation *invocation, const char *key, bool reuse, uint64_t *ret);
