/*
 * pull: keeps a directory equal to the keys below a prefix. It never writes a key below that
 * prefix. It never changes a file that a service can see, but replaces the whole directory instead.
 * May use rollout, compare, core and the folders below it. docs/internals/clients.md#push-and-pull
 * describes the design.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_pull(struct invocation *invocation, const struct arguments *arguments);
