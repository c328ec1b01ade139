/*
 * pull: keeps a directory equal to the keys below a prefix. It never writes such a key, and never
 * changes a file that a service can see: it replaces the whole directory. May use rollout, compare,
 * core and the folders below it. docs/internals/push-and-pull.md describes the design.
 */
#pragma once

#include "client/core/invocation.h"

int run_pull(struct invocation *invocation, const struct arguments *arguments);
