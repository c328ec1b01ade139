/*
 * outcome: how to report a write after an attempt that may have taken effect.
 *
 * If a retry is refused, the earlier attempt may still have taken effect. But the refusal's error
 * code and message claim that nothing happened, and a program that believes them may apply the
 * write twice. Nodes, libraftkv and raftkvctl all retry, and all report the result by the rules in
 * this file.
 */
#pragma once

#include "base/error.h"

/* Whether the error `code` from a retry settles the outcome of the write. It does if it is a result
 * of the state machine, because in a session that result covers all attempts. Every other code,
 * including one that only newer nodes know, leaves the outcome unknown. Use this function only for
 * a node's response to the write itself. */
bool error_ends_doubt(enum error_code code);

/* Whether the manuals define this code as "nothing was changed". An operation with several steps
 * must not return such a code once one of its steps has written something. */
bool error_denies_changes(enum error_code code);

/* Makes `failure` report that the write may have taken effect. Sets `outcome_unknown`, and replaces
 * a code or a message that could be read as a refusal. The resulting code is Timeout, Unavailable,
 * Internal or SessionEnded. */
void failure_keep_doubt(struct failure *failure);
