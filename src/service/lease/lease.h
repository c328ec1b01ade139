/*
 * service/lease: grants, renews, revokes and expires leases. It never deletes a key itself: it
 * proposes the end of a lease, which the state machine applies. May use the core and auth.
 */
#pragma once

#include "service/core/feature.h"

extern const struct feature lease_feature;

/* ---- private to this folder ---- */

extern const struct request_handler grant_handlers[], lease_handlers[];

/* Returns false if not all leases are loaded yet. The call then waits, and is routed again. */
bool leases_ready(struct call *call);
/* Returns false if the caller may not have another lease; the call has been answered then. */
bool leases_within_limit(struct call *call);
void leases_refuse_at_cluster_limit(struct call *call);
/* Returns the lease. Returns NULL if it does not exist, or if the caller may not renew it. */
struct lease *leases_find_for(const struct call *call, uint64_t id);
/* Gives the leases of a renewal their full TTL from now, and fills in the call's struct renewal. */
void leases_renew(struct call *call);
