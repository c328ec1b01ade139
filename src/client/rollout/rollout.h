/*
 * rollout: machines that run "pull --follow" report which version they have, and can take turns to
 * install a new one. This folder has those reports, the rules for the turns, and the commands that
 * show a rollout. It touches no file, and writes no key below a pushed prefix. May use compare,
 * core and the folders below it. docs/internals/rollouts.md describes the design. Functions return
 * an exit status.
 */
#pragma once

#include "client/core/invocation.h"

int run_rollout(struct invocation *invocation, const struct arguments *arguments);

/* Call it before a push, so that "push --wait" fails without writing any key if the machines'
 * reports cannot be read. */
int rollout_before_push(struct invocation *invocation, const char *prefix);
/* A push prints a revert command for undoing it. If the prefix's rollout is stopped, that command
 * must not lead back to the version that has failed. In that case, this function returns a revision
 * with the last version whose rollout was completed. Otherwise it returns 0. */
uint64_t rollout_undo_revision(struct invocation *invocation, const char *prefix);

struct push_revisions {
    uint64_t changed_after; /* a revision from before the push; 0: the push changed no key */
    uint64_t written;       /* a revision at which the keys were equal to the pushed files */
    uint64_t undo;          /* the revision to revert to in order to undo the push, or 0 */
};

/* Call it after a push. If the push has changed keys, records who has pushed. With --wait, it then
 * waits for the machines to install the files, and shows their reports. */
int rollout_after_push(struct invocation *invocation, const char *prefix,
                       struct push_revisions push);
