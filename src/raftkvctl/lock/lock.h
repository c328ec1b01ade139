/*
 * lock: the commands lock and elect. The locking protocol itself is in libraftkv. May use core,
 * certificates, transport, process, output and the library.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_lock(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_elect(struct invocation *invocation, const struct arguments *arguments);
