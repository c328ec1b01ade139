/*
 * start_check: finds out what would keep a node from serving, before the node writes to its data
 * directory. systemd repeats a failed start without end, and opening the log copies its last file.
 */
#pragma once

#include "base/error.h"
#include "daemon/daemon.h"

/* Checks that the node could open its ports, and use the bus if it must. Holds neither afterwards:
 * while the node loads its data, clients must be refused, so that they go to another member.
 * Returns 0, or an error code with a failure. */
[[nodiscard]] int start_check(const struct daemon_start *start, struct failure *failure);
