/* join: sets up the node or the user that a token invites. The task's name must be the token's. */
#pragma once

#include "base/cluster/invitation_token.h"
#include "client/setup/task.h"

int join_as_node(struct task *task, const struct invitation_token *token);
int join_as_user(struct task *task, const struct invitation_token *token);
