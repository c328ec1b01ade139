/* api/etcd/kv: Range, Put, DeleteRange, Txn and Compact. */
#pragma once

#include "api/etcd/core/call.h"

void etcd_add_kv(struct etcd *etcd, struct rpc_server *rpc);
