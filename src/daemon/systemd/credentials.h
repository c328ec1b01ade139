/* A unit's credentials, as its ExecReload= sees them. */
#pragma once

#include "base/arena.h"

/* Whether this process checks a unit's running node, and the configuration file is a credential
 * that only the node can read, as with systemd 257. If so, logs that nothing was checked. */
bool credentials_prevent_check(const char *file);
/* Returns `path`, which may be NULL. If that is such a credential, or the directory of the
 * credentials, returns a path to it through the running node's mounts instead, from `paths`. */
const char *credentials_reach(struct arena *paths, const char *path);
