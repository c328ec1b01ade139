/*
 * stray: keeps a start under a wrong name from creating a second node. With the defaults, it would
 * take the ports of the real node, and receive the commands that are meant for that one.
 */
#pragma once

#include "base/error.h"
#include "config/options.h"

/*
 * Returns ERROR_CONFIGURATION_CONFLICT if the node has no file and is in no cluster, while this
 * machine has another node. Otherwise returns 0. It changes nothing.
 */
int stray_check(const struct options *options, const char *file, struct failure *failure);
