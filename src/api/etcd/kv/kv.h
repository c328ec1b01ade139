/*
 * api/etcd/kv: translates etcd's Range, Put, DeleteRange, Txn and Compact into native requests. It
 * never reads the state itself. May use api/etcd/core, api/rpc and service.
 */
#pragma once

#include "api/etcd/core/call.h"

extern const struct rpc_method etcd_kv_methods[];
