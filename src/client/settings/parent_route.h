/* parent_route: a raftkvctl that runs below another one, as in "raftkvctl lock -- SCRIPT", inherits
 * its parent's route. These functions let the child's own settings take precedence. */
#pragma once

#include "client/core/options.h"

/* If the command's own environment names a configuration directory, as with $XDG_CONFIG_HOME,
 * chooses the files there instead of the parent's. Call this before the files are read. */
void parent_route_choose_files(struct arguments *arguments, struct route *route);

/* Removes from `arguments` the inherited settings that would override the command's own, and lists
 * them in route->dropped. The route must already have the settings from its configuration files.
 * Nothing is freed, so `arguments` should be a shallow copy. */
void parent_route_drop_overridden(struct arguments *arguments, struct route *route);
