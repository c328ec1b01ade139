/* Remembers across restarts which version the directory holds. Errors only make it unknown. */
#pragma once

#include "client/pull/target.h"
#include "client/rollout/version.h"

void held_version_save(const struct pull_target *target, struct version_id id);
struct version_id held_version_load(const struct pull_target *target);
