/*
 * settings: decides where and as whom a command connects, from its options and variables, the
 * configuration files and the nodes of this machine. It implements no command. May use core, dbus
 * and transport.
 */
#pragma once

#include "client/core/invocation.h"

/* Decides where and as whom the command connects, and fills in the zeroed `route`. This may probe
 * nodes, and prompt for a password. For a command that needs no node, it chooses at most the TLS
 * files. Returns an exit status. The caller releases the route, also after a failure. */
int route_resolve(struct invocation *invocation, const struct arguments *arguments,
                  struct route *route);
/* Predicts the route that a command without options would take in another environment, as far as
 * variables and files decide it. This connects to no node, and prints nothing. If no variable or
 * file names endpoints, route->endpoints stays NULL. */
void route_predict(char *const *environment, struct route *route);
