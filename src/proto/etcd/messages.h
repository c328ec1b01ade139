/* The messages of etcd's v3 protocol, for the adapter and for the programs that talk to etcd. */
#pragma once

#include "auth.pb-c.h"
#include "cluster.pb-c.h"
#include "concurrency.pb-c.h"
#include "kv.pb-c.h"
#include "lease.pb-c.h"
#include "watch.pb-c.h"
