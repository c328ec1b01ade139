/*
 * A lease normally belongs to one user. A shared lease may also be used by any user who may write
 * all of its keys. With EtcdAccessRules=, all leases are shared. Otherwise only open leases are:
 * those that were granted while access control was off, so that their holders are unknown.
 *
 * The state has the same owner for an open lease as for an administrator's. So the leader marks an
 * open lease by its ID, which it takes from between those of key leases and 2^53.
 */
#pragma once

#include "cluster/key_lease_ids.h"
#include "service/core/call.h"

constexpr uint64_t OPEN_LEASE_FIRST = KEY_LEASE_FIRST + (UINT64_C(1) << 32);
constexpr uint64_t OPEN_LEASE_END = UINT64_C(1) << 53;

bool lease_is_shared(const struct service *service, uint64_t id);
/* Whether the write's command needs Command.shares_leases. That flag covers the whole command, so
 * the result is false if the write also names a lease that is not shared. */
bool write_shares_leases(const struct call *call);
