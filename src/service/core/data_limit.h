/* The size up to which a write may grow the data: the quota, and for locks and elections a reserve.
 * The leader puts it into Command.quota (docs/internals/storage-failures.md). */
#pragma once

#include "service/core/call.h"

/* Returns the limit in bytes, never 0, for a call that may grow the data. The node must have a
 * quota. */
uint64_t data_limit_of(const struct call *call);
/* Adjusts the start of the reserve after a new leader has found `bytes` in keys with a lease. */
void data_limit_take_leased_bytes(struct service *service, uint64_t bytes);
