/*
 * rollout: the reports and turns of following pulls, and the commands that read them. It touches no
 * file, and writes no key below a pushed prefix. May use compare, core and the folders below it.
 * docs/internals/rollouts.md describes the design. Functions return an exit status.
 */
#pragma once

#include "client/core/invocation.h"

int run_rollout(struct invocation *invocation, const struct arguments *arguments);

/* Refuses --wait if the reports cannot be read. */
int rollout_before_push(struct invocation *invocation, const char *prefix);
/* Records who has pushed, and carries out --wait. The keys are as pushed at `revision`, and were
 * changed after `changed_after`, which is 0 if the push has changed nothing. */
int rollout_after_push(struct invocation *invocation, const char *prefix, uint64_t changed_after,
                       uint64_t revision);
