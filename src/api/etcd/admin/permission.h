/* Converts etcd's permissions into raftkv's. kv/access/etcd_role.h has the other direction. */
#pragma once

#include "api/etcd/core/call.h"

/* The result lasts as long as the call and the argument. NULL: the permission is invalid. */
Raftkv__V1__Permission *permission_from_etcd(struct etcd_call *call,
                                             const Etcd__Permission *permission);
