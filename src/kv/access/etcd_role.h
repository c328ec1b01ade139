/* A role in etcd's notation, for the etcd port and for snapshots that are exported to etcd. */
#pragma once

#include "base/arena.h"
#include "proto/etcd/messages.h"
#include "proto/unpack.h"

/* Converts the role's permissions to etcd's form, covering exactly the same keys. The result is
 * sorted by key, and allocated in `arena`. Permissions that allow nothing are left out. */
Etcd__Permission **kv_role_to_etcd(const Raftkv__V1__AccessRole *role, struct arena *arena,
                                   size_t *ret_count);
