/* Remembers across restarts which version the directory holds. After an I/O error, the version is
 * unknown, and its ID is empty. */
#pragma once

#include "raftkvctl/pull/target.h"
#include "raftkvctl/rollout/version.h"

void held_version_save(const struct pull_target *target, struct version_id id);
struct version_id held_version_load(const struct pull_target *target);

/* Creates or removes the trial mark, a file that means "this machine is trying a new version". Pull
 * creates it before installing such a version, and removes it when the user's command succeeds. If
 * pull restarts before that success, the mark tells it that a new version has broken this
 * machine. */
void trial_mark_set(const struct pull_target *target, bool exists);
bool trial_mark_exists(const struct pull_target *target);
