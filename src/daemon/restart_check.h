/*
 * restart_check: predicts whether a running node would start again with the current settings.
 * Upgrades use it, through systemd/raftkv-restart-guard, so that they do not stop such a node for
 * good. The node may be of an earlier release, so the check looks only at its process in /proc.
 */
#pragma once

#include <sys/types.h>

#include "base/error.h"
#include "config/options.h"

/*
 * Returns 0 if the options name the data directory that the process `node` uses, and if this
 * process can use that directory, the TLS files and the listen addresses. A port counts as free if
 * only `node` holds it. Otherwise returns a positive error code with the first obstacle. Root
 * becomes the owner of the data, as at a start.
 */
int restart_check(const struct options *options, const char *file, pid_t node,
                  struct failure *failure);
