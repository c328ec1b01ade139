/*
 * rollout: machines that run "pull --follow" report which version they have, and can take turns to
 * install a new one. This folder has those reports, the rules for the turns, and the commands that
 * show a rollout. It touches no file, and writes no key below a pushed prefix. May use compare,
 * core and the folders below it. docs/internals/clients.md#rollouts describes the design. Functions
 * return an exit status.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_rollout(struct invocation *invocation, const struct arguments *arguments);

/* Call it before a push, so that "push --wait" fails without writing any key if the machines'
 * reports cannot be read. */
[[nodiscard]] int rollout_before_push(struct invocation *invocation, const char *prefix);
/* If the prefix's rollout is stopped, returns a revision that holds the last completely rolled-out
 * version. Otherwise, or if there is no such revision, returns 0. A push needs this for the revert
 * command that it prints, which must not lead back to the version that has failed. */
uint64_t rollout_undo_revision(struct invocation *invocation, const char *prefix);

struct push_revisions {
    uint64_t changed_after; /* a revision from before the push; 0: the push changed no key */
    uint64_t written;       /* a revision at which the keys were equal to the pushed files */
    uint64_t undo;          /* the revision to revert to in order to undo the push, or 0 */
};

/* Call it after a push. If the push has changed keys, records who has pushed. With --wait, it then
 * waits for the machines to install the files, and shows their reports. */
[[nodiscard]] int rollout_after_push(struct invocation *invocation, const char *prefix,
                                     struct push_revisions push);
