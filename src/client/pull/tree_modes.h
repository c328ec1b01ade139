/* The administrator may make a file private after pull has installed it. A rollback must not then
 * replace it with an older copy that others can read. */
#pragma once

#include "base/error.h"

/* Makes each path in the directory `tree` at least as private as the same path in the directory
 * `limit`, by clearing mode bits of group and others. For example, 0644 becomes 0640 if the path in
 * `limit` has 0640. `top` names `tree` in messages. Returns 0, or nonzero with `failure` set. */
int tree_modes_restrict(int tree, int limit, const char *top, struct failure *failure);
