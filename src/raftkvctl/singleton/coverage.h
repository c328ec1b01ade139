/* coverage: finds the ways in which a unit's work can escape the singleton's lock, such as
 * processes outside the unit. It only reads files and the states of units, and changes nothing. */
#pragma once

#include "raftkvctl/singleton/manager.h"

/* Describes each way in which the unit's work escapes its lock, with the remedy. Returns a malloc'd
 * string, which is empty if there is none. `has_session` says that the unit was seen to open a
 * login session. */
char *coverage_describe_escapes(const struct manager *manager, bool has_session);
/* The same, and also what tries in vain to start the unit on a standby. */
char *coverage_describe_gaps(const struct manager *manager, bool has_session);
