/* unit_route: finds out from a systemd unit's environment which TLS files and which node the
 * raftkvctl in that unit uses. */
#pragma once

#include <stdbool.h>

/* Returns whether a raftkvctl with this environment uses the TLS files in `directory`, which may be
 * NULL. With `of_node`, also returns true if it depends on this machine's node. */
bool unit_route_uses(char *const *environment, const char *directory, bool of_node);
