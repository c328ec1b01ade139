/* api/etcd/lease: the Lease service. */
#pragma once

#include "api/etcd/core/call.h"

void etcd_add_lease(struct etcd *etcd, struct rpc_server *rpc);
void etcd_add_keep_alive(struct etcd *etcd, struct rpc_server *rpc);
