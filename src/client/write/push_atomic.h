/* The transaction that detects a competing push. It writes a whole small push, or the first markers
 * of a large push or revert. */
#pragma once

#include "client/write/write_plan.h"

/* Like batch_write(), but writes all items or none. Fails with CompareFailed if a selected key
 * without a lease has changed since the preview, even one that is not in the batch. */
int push_write_atomically(struct batch *batch, const struct write_plan *plan);
