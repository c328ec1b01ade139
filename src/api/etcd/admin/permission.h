/* Converts etcd's permissions into raftkv's. kv/access/etcd_role.h has the other direction. */
#pragma once

#include "api/etcd/core/call.h"

/* Returns NULL if the permission is invalid. The result is allocated in the call's arena and points
 * into `permission`, so it is valid only as long as both are. */
Raftkv__V1__Permission *permission_from_etcd(struct etcd_call *call,
                                             const Etcd__Permission *permission);
