/*
 * outcome: how to report a write after an attempt that may have taken effect.
 *
 * A retry that is refused says nothing about the earlier attempt, yet its code and its message
 * claim that nothing happened. A program that believes this applies the write twice. Nodes,
 * libraftkv and raftkvctl all retry, and all report the result by the rules in this file.
 */
#pragma once

#include "base/error.h"

/* Whether this answer to a retry is the state machine's result for the write, which in a session
 * covers all attempts. Every other code, including one that only newer nodes know, leaves the
 * outcome unknown. Use it only for a node's response to the write itself. */
bool error_ends_doubt(enum error_code code);

/* Whether the manuals define this code as "nothing was changed". Work of several steps must not
 * end with such a code once one of its steps has written. */
bool error_denies_changes(enum error_code code);

/* Sets `outcome_unknown`, and replaces a code or a message that could be read as a refusal. The
 * code is then Timeout, Unavailable, Internal or SessionEnded. */
void failure_keep_doubt(struct failure *failure);
