/*
 * setup: the commands init, invite, invitation, join, leave and recover. It
 * creates only ordinary files and units, and has raftkvd write a node's data. May use certificates,
 * core, dbus, routing, singleton and transport.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_init(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_join(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_leave(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_recover(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_invite(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_invitation_list(struct invocation *invocation,
                                      const struct arguments *arguments);
[[nodiscard]] int run_invitation_revoke(struct invocation *invocation,
                                        const struct arguments *arguments);

/* Call this after "member remove". It warns that the removed member's machine still has the
 * CA's key, and advises running "raftkvctl leave" there. The warning is printed only for a
 * cluster that "raftkvctl init" has set up. */
void leave_advise(struct invocation *invocation, const char *member);
