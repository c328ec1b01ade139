/* The settings file of raftkv-pull@.service. */
#pragma once

#include "client/core/invocation.h"

/* Checks the file that --unit-settings= names, which systemd has read into the environment, and
 * sets the options that are not on the unit's command line. Returns an exit status. */
int pull_settings_apply(struct invocation *invocation, struct arguments *arguments);
