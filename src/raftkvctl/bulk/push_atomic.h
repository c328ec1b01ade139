/* Writes a transaction that fails if another push has changed the same prefix meanwhile. A small
 * push writes all its keys this way. A large push or revert writes only its first marker keys this
 * way (markers.h). */
#pragma once

#include "raftkvctl/bulk/write_plan.h"

/* Like batch_write(), but writes all items or none. Fails with CompareFailed if any selected key
 * has changed since the plan was made, even a key that is not in the batch. Keys with a lease are
 * exempt from that check. */
[[nodiscard]] int push_write_atomically(struct batch *batch, const struct write_plan *plan);
