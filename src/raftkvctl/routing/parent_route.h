/* parent_route: a raftkvctl inherits its parent's route if it runs under another raftkvctl, as in
 * "raftkvctl lock -- SCRIPT". These functions let the child's own settings take precedence. */
#pragma once

#include "raftkvctl/core/options.h"

/* A script that a parent raftkvctl has started may select its own configuration directory, for
 * example by setting $XDG_CONFIG_HOME. In that case, this function makes the command use the files
 * in that directory instead of the parent's files. Call it before the configuration is read. */
void parent_route_choose_files(struct arguments *arguments, struct route *route);

/* Lets this command's own settings win over those that it has inherited from a parent raftkvctl.
 * Clears the conflicting inherited values in `arguments`, and lists their environment variables in
 * route->dropped. Call this after the configuration files have been read into `route`. The cleared
 * values are not freed, so pass a shallow copy of the arguments. */
void parent_route_drop_overridden(struct arguments *arguments, struct route *route);
