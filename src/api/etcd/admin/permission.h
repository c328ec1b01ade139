/* Converts between etcd's permissions and raftkv's. Both cover exactly the same keys. */
#pragma once

#include "api/etcd/core/call.h"

/* The result lasts as long as the call and the argument. NULL: the permission is invalid. */
Raftkv__V1__Permission *permission_from_etcd(struct etcd_call *call,
                                             const Etcd__Permission *permission);
/* Fills in the permissions of the reply, sorted by key. */
void permissions_to_etcd(struct etcd_call *call, const Raftkv__V1__AccessRole *role,
                         Etcd__AuthRoleGetResponse *reply);
