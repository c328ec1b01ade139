/* The settings file of raftkv-pull@.service. */
#pragma once

#include "raftkvctl/core/invocation.h"

/* Checks the settings file that --unit-settings= names, and applies settings such as TIMEOUT= to
 * `arguments`. The values come from the environment, into which systemd has already read the file.
 * Returns an exit status. */
[[nodiscard]] int pull_settings_apply(struct invocation *invocation, struct arguments *arguments);
