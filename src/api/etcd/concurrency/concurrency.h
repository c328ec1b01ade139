/* api/etcd/concurrency: the Lock and Election services. */
#pragma once

#include "api/etcd/core/call.h"

void etcd_add_lock(struct etcd *etcd, struct rpc_server *rpc);
void etcd_add_election(struct etcd *etcd, struct rpc_server *rpc);
