/*
 * bulk: the commands that write many keys in batches (import, push and revert), and the sessions
 * that keep a retried write from taking effect twice. It never changes the user's files. It may use
 * rollout, compare, backup_source, core, and the folders below core.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_import(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_push(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_revert(struct invocation *invocation, const struct arguments *arguments);
