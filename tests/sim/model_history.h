/* model_history: how far back each node's history must reach, and what it must contain. */
#pragma once

#include "machine.h"

void model_history_compact(uint64_t index, const Raftkv__V1__CompactCommand *command);
/* The compacted revision according to the log up to this index. */
uint64_t model_history_compacted(uint64_t index);
/* Whether the next command may read at this revision. */
bool model_history_is_common(uint64_t revision);
/* The highest revision that any node may refuse as compacted. */
uint64_t model_history_maybe_compacted(void);
/* Checks the revision at which the node's history starts. */
void model_history_check_floor(const struct machine *machine);
/* Compares all versions in the node's state with the model. */
void model_history_check_versions(const struct machine *machine);
