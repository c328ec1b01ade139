/* api/etcd/watch: the Watch service. */
#pragma once

#include "api/etcd/core/call.h"

void etcd_add_watch(struct etcd *etcd, struct rpc_server *rpc);
