/*
 * rotation: the command "certificate rotate", which replaces the cluster's CA. May use setup, and
 * the folders that setup uses.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_rotate(struct invocation *invocation, const struct arguments *arguments);
