/* The limit up to which a write may grow the data. It is the quota, plus a reserve if the write
 * takes a lock or enters an election. The leader puts the limit into Command.quota
 * (docs/internals/storage.md#failures). */
#pragma once

#include "service/core/call.h"

/* Returns the limit in bytes, never 0, for a call that may grow the data. The node must have a
 * quota. */
uint64_t data_limit_of(const struct call *call);
/* Adjusts the start of the reserve after a new leader has found `bytes` in keys with a lease. */
void data_limit_take_leased_bytes(struct service *service, uint64_t bytes);
