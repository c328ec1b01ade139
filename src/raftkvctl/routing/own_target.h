/* own_target: leave, recover and "certificate rotate" always act on this machine, so they refuse
 * options such as --endpoints= that select a connection. They also refuse the equivalent
 * environment variables. Variables that point to this machine anyway are accepted, because root's
 * profile may set them. */
#pragma once

#include "raftkvctl/core/invocation.h"

/* Fails if an option or a variable selects a connection that the command would not use. Returns an
 * exit status. */
[[nodiscard]] int own_target_check(struct invocation *invocation,
                                   const struct arguments *arguments);
/* For a command that changes the cluster of this machine's CA. Fails if an option or a variable
 * selects another cluster. Returns an exit status. */
[[nodiscard]] int own_target_check_authority(struct invocation *invocation,
                                             const struct arguments *arguments);
