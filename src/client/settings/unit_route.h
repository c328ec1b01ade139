/* unit_route: what the raftkvctl of another unit depends on, judged from its environment. */
#pragma once

#include <stdbool.h>

/* Whether it uses the files in `directory`, which may be NULL, or with `of_node` the local node. */
bool unit_route_uses(char *const *environment, const char *directory, bool of_node);
