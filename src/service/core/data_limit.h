/* The size up to which a write may grow the data: the quota, and for locks and elections a reserve.
 * The leader puts it into Command.quota (docs/internals/storage-failures.md). */
#pragma once

#include "service/core/call.h"

/* For a call that may grow the data, on a node with a quota. Never 0. */
uint64_t data_limit_of(const struct call *call);
/* A new leader has found this many bytes in keys with a lease. */
void data_limit_take_leased_bytes(struct service *service, uint64_t bytes);
