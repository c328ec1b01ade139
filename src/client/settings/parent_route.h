/* parent_route: what a command keeps of the route of the raftkvctl that has started it. */
#pragma once

#include "client/core/options.h"

/* Prefers the files in a directory that the command names with a variable, such as
 * $XDG_CONFIG_HOME, to those of its parent. Call it before the files are read. */
void parent_route_choose_files(struct arguments *arguments, struct route *route);

/*
 * Removes the inherited settings that would override what the command names itself, from the
 * arguments and lists them in the route, which has the settings of its files.
 * Nothing is freed, so `arguments` should be a shallow copy.
 */
void parent_route_drop_overridden(struct arguments *arguments, struct route *route);
