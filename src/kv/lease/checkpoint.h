/* Checkpoints of lease time (docs/internals/leases.md). Private to src/kv. */
#pragma once

#include "kv/lease/leases.h"

/* ERROR_INTERNAL if the lists of the command differ in length. */
int lease_checkpoint_apply(struct state *state, const Raftkv__V1__LeaseCheckpointCommand *command);
