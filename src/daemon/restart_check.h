/*
 * restart_check: predicts whether a running node would start again with the current settings.
 * The units run the check at each reload, and upgrades read its exit status, to avoid stopping a
 * node that cannot start again. The running node may be of an earlier release, so the check learns
 * about it only from /proc and from its files.
 */
#pragma once

#include <sys/types.h>

#include "base/error.h"
#include "config/options.h"

/*
 * Checks that the options name the data directory of the running process `node`, and that the
 * calling process can use that directory, the TLS files and the listen addresses. A port counts as
 * free if only `node` holds it. No member may have a release or an account that the restarted node
 * would refuse. Returns 0, or a positive error code with the first problem in `failure`.
 *
 * If the calling process runs as root, it switches to the user who owns the data, as at a start.
 */
[[nodiscard]] int restart_check(const struct options *options, const char *file, pid_t node,
                                struct failure *failure);
