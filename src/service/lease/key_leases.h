/*
 * The leases of keys that are put with a TTL.
 *
 * The log has no command for such a put. The leader chooses a lease, proposes its grant if it is
 * new, and directly after it proposes the put with that lease. It renews the lease when the put has
 * succeeded or has lacked only space, and ends the lease when it has no keys left.
 *
 * The command that ends a lease deletes the keys that the lease has by then. So the leader counts
 * the writes in flight that may attach a key, and proposes no such end while there are any.
 */
#pragma once

#include "service/core/call.h"

/* The state of a call that puts keys. */
struct key_lease_hold {
    uint64_t serial; /* leases->serial when the write was proposed; 0: the call holds nothing */
    uint64_t lease;  /* for the put with a TTL; 0: there is none */
};

/* Call it directly before a write is proposed. Sets *ret_lease to the lease for the write's put
 * with a TTL, or to 0 if it has none. Returns false if the call has failed or waits instead. */
bool key_leases_hold(struct call *call, uint64_t *ret_lease);
/* The hook `settled` of the requests that can put keys. */
void key_leases_settle(struct call *call, const struct failure *failure,
                       const struct kv_result *result);
/* Answers a put with a TTL whose lease the state machine has not granted. */
void key_leases_fail_missing(struct call *call);

/* ---- private to this folder ---- */

/* Call it before a revocation is proposed, so that no later put counts on the lease. Returns false
 * if the call waits instead. */
bool key_leases_withdraw(struct call *call, uint64_t id);
/* Follows which leases have keys. */
void key_leases_applied(struct service *service, const struct kv_result *result);
/* Starts to read the keys of the leases for which puts wait, unless that has been started. */
void key_leases_search(struct service *service);
/* Abandons the grants and the search in flight. */
void key_leases_reset(struct service *service);
