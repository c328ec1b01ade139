/* Sessions, which remember what their writes were answered: of the kv room only. */
#pragma once

#include "kv/kv.h"

/*
 * A write of a session takes effect once. Its answer is remembered until the client has it, errors
 * that changed nothing too: the client may have been told of one while another copy of the write
 * was still on its way, and that one must not take effect after all. Only ERROR_BUSY is no answer
 * to the write; sent again with the same number, it is worked out anew.
 */

/*
 * Before the write is carried out. True in *ret_answered: it is not to be, as *result has its
 * answer: that of the first time, or one of these errors, with which nothing has changed:
 * ERROR_SESSION_ENDED (also when it is another user's, as of Command); ERROR_INVALID_ARGUMENT, when
 * the client already has the answer of this number or of a later one; ERROR_BUSY, when the number
 * is more than SESSION_WRITES_MAX above those of which it has the answers.
 */
int session_begin_write(struct state *state, uint64_t user, const struct kv_session_write *write,
                        struct kv_result *result, bool *ret_answered);
/* Whether a remembered answer can be that of the command: its transaction has results of the same
 * kinds, and shows no keys but those that the command is about, which the client may read.
 * Otherwise he has used the number for another write before. */
bool session_answer_fits(const struct kv_result *result, const Raftkv__V1__Command *command);
/* Whether an answer is small enough to be remembered: at most SESSION_ANSWER_MAX. */
bool session_can_remember(const struct kv_result *result);
/* After the write. */
int session_end_write(struct state *state, const struct kv_session_write *write,
                      const struct kv_result *result);
/* Only now is it known how many keys the write has deleted; if its answer is still remembered. */
int session_correct_answer(struct state *state, const struct kv_session_write *write,
                           uint64_t deleted);
