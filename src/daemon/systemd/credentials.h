/* A unit's credentials, as its ExecReload= sees them. */
#pragma once

#include <stdbool.h>

/* Whether this process checks a unit's running node, and the configuration file is a credential
 * that only the node can read, as with systemd 257. If so, logs that nothing was checked. */
bool credentials_prevent_check(const char *file);
