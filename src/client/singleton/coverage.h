/* coverage: finds what a unit does that its lock cannot cover. It only reads states and files. */
#pragma once

#include "client/singleton/manager.h"

/*
 * Returns sentences (malloc'd) that name each gap and its remedy, or an empty string.
 * `has_session`: the unit was seen to open a login session.
 */
char *coverage_describe_gaps(const struct manager *manager, bool has_session);
