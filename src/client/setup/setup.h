/*
 * setup: the commands init, invite, invitation and join. It leaves only ordinary files and units
 * behind, and never changes a node's data. May use certificates, core, dbus and transport.
 */
#pragma once

#include "client/core/invocation.h"

int run_init(struct invocation *invocation, const struct arguments *arguments);
int run_join(struct invocation *invocation, const struct arguments *arguments);
int run_invite(struct invocation *invocation, const struct arguments *arguments);
int run_invitation(struct invocation *invocation, const struct arguments *arguments);
