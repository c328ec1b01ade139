/*
 * A lease is unrenewable while it has a key that its owner may not write, because a renewal would
 * keep that key alive. The leader marks the lease when the key is put. After a change of roles, it
 * checks all leases in the background; until that ends, each renewal checks the owner's leases that
 * it names. Before the leader refuses a renewal, it checks that the key is still there.
 *
 * A user may also renew a shared lease (core/lease_sharing.h) if they may write all of its keys.
 * That is checked in the same way, for each renewal.
 *
 * A new leader with very many leases also checks them in the background. A renewal never waits for
 * a background check, because frequent changes of roles could then make locks expire. It checks its
 * own leases on the state lane, for up to about 100,000 attached keys in each request.
 */
#pragma once

#include "service/core/call.h"

/* Finds out whether the lease has a key that `owner` may not write, and adds the number of examined
 * keys to *keys. On the state lane. */
[[nodiscard]] int lease_check_keys(struct state *state, const struct kv_access *access,
                                   uint64_t lease, uint64_t owner, size_t *keys,
                                   bool *ret_unrenewable);

/* Whether a renewal needs permission_reader. It does if it names one of the caller's leases that
 * may be unrenewable, or another user's lease that the caller might be allowed to renew. */
bool renewal_needs_check(const struct call *call);
/* Whether permission_reader has found that the caller may renew this lease of another user. */
bool renewal_may_share(const struct call *call, uint64_t id);
/* Checks the keys of the leases that made renewal_needs_check() return true, and then calls the
 * handler's confirmed(). */
extern const struct reader permission_reader;
