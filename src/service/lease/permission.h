/*
 * A lease is unrenewable while it has a key that its owner may not write. The owner cannot renew
 * it, because that would keep the key alive. The leader marks such a lease when the key is put.
 * After a change of roles it checks all leases in the background, and until that ends, an owner's
 * renewal checks its own. That the key is gone again, it checks only before it refuses a renewal.
 *
 * With EtcdAccessRules=, a user may also renew another's lease if they may write all of its keys.
 * That is checked in the same way, for each renewal.
 */
#pragma once

#include "service/core/call.h"

/* On the state lane. Adds the number of keys that it has looked at to *keys. */
int lease_check_keys(struct state *state, const struct kv_access *access, uint64_t lease,
                     uint64_t owner, size_t *keys, bool *ret_unrenewable);

/* Whether a renewal names its caller's lease that may be unrenewable, or one to share. */
bool renewal_needs_check(const struct call *call);
/* Whether that check has let the caller share this lease. */
bool renewal_may_share(const struct call *call, uint64_t id);
/* Checks those leases again, and then calls the handler's confirmed(). */
extern const struct reader permission_reader;
