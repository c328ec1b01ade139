/*
 * settings: decides where and as whom a command connects, from its options and variables, the
 * configuration files and the nodes of this machine. It implements no command. May use core, dbus
 * and transport.
 */
#pragma once

#include "client/core/invocation.h"

/*
 * Fills in a zeroed route, which the caller releases in any case. It may probe nodes, and prompt
 * for a password. A local command gets at most the choice of TLS files. Returns an exit status.
 */
int route_resolve(struct invocation *invocation, const struct arguments *arguments,
                  struct route *route);
/* The same for a command without options in another environment, as far as variables and files
 * decide. It connects to no node, and prints nothing. Endpoints that nothing names stay NULL. */
void route_predict(char *const *environment, struct route *route);
