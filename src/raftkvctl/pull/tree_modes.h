/* The administrator may make a file private after pull has installed it. A rollback must not then
 * replace it with an older copy that others can read. */
#pragma once

#include "raftkvctl/pull/private_paths.h"

/* Makes each path in the directory `tree` at least as private as the same path in the directory
 * `limit`, by clearing mode bits of group and others. For example, 0644 becomes 0640 if the path in
 * `limit` has 0640. A file that is private in `limit` only because it was pushed so is left alone:
 * its mode may be what has made that version fail. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int tree_modes_restrict(int tree, int limit, const struct private_paths *private,
                                      struct failure *failure);
