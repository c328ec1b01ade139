/*
 * stray: prevents a second node from being created when raftkvd is started with a wrong name. That
 * node would have the default settings. It would take the real node's ports, and receive the
 * commands meant for the real node.
 */
#pragma once

#include "base/error.h"
#include "config/options.h"

/*
 * Returns ERROR_CONFIGURATION_CONFLICT if the node has no file and is in no cluster, while this
 * machine has another node. Otherwise returns 0. It changes nothing.
 */
[[nodiscard]] int stray_check(const struct options *options, const char *file,
                              struct failure *failure);
