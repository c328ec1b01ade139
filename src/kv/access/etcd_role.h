/* A role in etcd's notation, for the etcd port and for snapshots that are exported to etcd. */
#pragma once

#include "base/arena.h"
#include "proto/etcd/messages.h"
#include "proto/unpack.h"

/* Returns permissions for exactly the same keys, sorted by key, in the arena's memory. Those that
 * allow nothing are left out. */
Etcd__Permission **kv_role_to_etcd(const Raftkv__V1__AccessRole *role, struct arena *arena,
                                   size_t *ret_count);
