/*
 * A lease is barred while it has a key that its owner may not write. The owner cannot renew it,
 * because that would keep the key alive. The leader learns of such a key when it is put, or when
 * the roles change. That the key is gone again, it checks only before it refuses a renewal.
 *
 * With EtcdAccessRules=, a user may also renew another's lease if they may write all of its keys.
 * That is checked in the same way, for each renewal.
 */
#pragma once

#include "service/core/call.h"

/* On the state lane. Adds the number of keys that it has looked at to *keys. */
int barred_check(struct state *state, const struct kv_access *access, uint64_t lease,
                 uint64_t owner, size_t *keys, bool *ret_barred);

/* Whether a renewal names a barred lease of its caller, or one that they may share. */
bool barred_lease_is_named(const struct call *call);
/* Whether that check has let the caller share this lease. */
bool barred_lease_is_shared(const struct call *call, uint64_t id);
/* Checks those leases again, and then calls the handler's confirmed(). */
extern const struct reader barred_reader;
