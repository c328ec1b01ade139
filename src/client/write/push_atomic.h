/* The transaction of a push that fits into one, and the first of a plan with markers. */
#pragma once

#include "client/write/write_plan.h"

/* Like batch_write(), but writes all items or none. Fails with CompareFailed if a selected key
 * without a lease has changed since the preview, even one that is not in the batch. */
int push_write_atomically(struct batch *batch, const struct write_plan *plan);
