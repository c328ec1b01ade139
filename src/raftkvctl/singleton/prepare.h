/* prepare: checks that a unit can be run as a singleton, and installs the systemd drop-in that
 * keeps the unit from starting while this machine does not hold the lock. */
#pragma once

#include "raftkvctl/core/invocation.h"
#include "raftkvctl/singleton/manager.h"

/* The prepare_...() functions return an exit status, which is EXIT_STATUS_USAGE if trying again
 * would not help. */

/* Initializes the manager for the unit that the command line names. */
[[nodiscard]] int prepare_manager(struct invocation *invocation, struct manager *manager);
/* Checks the unit, and installs its drop-in. Afterwards, systemd refuses to start the unit until
 * the file UNIT.standby (run_files.h) is removed. */
[[nodiscard]] int prepare_unit(struct invocation *invocation, struct manager *manager);

/* Whether raftkv-singleton@INSTANCE.service is known not to be enabled. */
bool singleton_is_disabled(const char *instance);
