/* unit_route: what the raftkvctl of another unit depends on, judged from its environment. */
#pragma once

#include <stdbool.h>

/* Returns whether a raftkvctl with this environment uses the TLS files in `directory`, which may be
 * NULL. With `of_node`, also returns true if it depends on this machine's node. */
bool unit_route_uses(char *const *environment, const char *directory, bool of_node);
