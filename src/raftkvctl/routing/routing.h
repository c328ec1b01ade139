/*
 * routing: decides where and as whom a command connects, from its options and variables, the
 * configuration files and the nodes of this machine. It implements no command. May use core, dbus
 * and transport.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

/* Decides where and as whom the command connects, and fills in the zeroed `route`. This may probe
 * nodes, and prompt for a password. For a command that needs no node, it chooses at most the TLS
 * files. Returns an exit status. The caller releases the route, also after a failure. */
[[nodiscard]] int route_resolve(struct invocation *invocation, const struct arguments *arguments,
                                struct route *route);
/* Predicts where and as whom a raftkvctl without options would connect if it ran with
 * `environment`. Only variables and configuration files are considered: the function connects to no
 * node, and prints nothing. If none of them names endpoints, route->endpoints stays NULL. */
void route_predict(char *const *environment, struct route *route);
