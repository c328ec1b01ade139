/* join: sets up a node or a user from an invitation token. task->name must be the name in that
 * token. */
#pragma once

#include "cluster/invitation_token.h"
#include "raftkvctl/setup/task.h"

[[nodiscard]] int join_as_node(struct task *task, const struct invitation_token *token);
[[nodiscard]] int join_as_user(struct task *task, const struct invitation_token *token);
