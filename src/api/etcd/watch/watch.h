/*
 * api/etcd/watch: translates etcd's Watch streams into native watches. It never reads the history
 * itself. May use api/etcd/core and service.
 */
#pragma once

#include "api/etcd/core/call.h"

extern const struct rpc_method etcd_watch_methods[];
