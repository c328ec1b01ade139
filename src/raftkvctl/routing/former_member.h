/*
 * former_member: root administers the cluster because its machine is a member, so that ends when
 * the member is removed. Root can still read the CA's key; only replacing the CA takes that away.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

/* Fails if the route has the identity that init or join gave to root, and all nodes of this machine
 * have been removed from the route's cluster. Returns an exit status. If the cluster does not tell
 * at once, the command's transport needs *ret_guard, which is otherwise NULL. */
[[nodiscard]] int former_member_check(struct invocation *invocation, transport_guard **ret_guard);
