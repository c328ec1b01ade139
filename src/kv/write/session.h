/* Sessions, which store the answers to their writes. Private to src/kv. */
#pragma once

#include "kv/core/result.h"
#include "kv/mvcc/list.h"
#include "kv/write/writes.h"

/*
 * A write of a session takes effect once. Its answer is stored until the client acknowledges it.
 * Errors are stored too: the client may receive one while a copy of the write is still in flight,
 * and that copy must not take effect. Only ERROR_BUSY is not stored, so a retry with the same
 * number is executed again.
 */

/*
 * Call before the write. If it sets *ret_answered, the write must not be executed, and *result has
 * its stored answer or one of these errors, which change nothing:
 * - ERROR_SESSION_ENDED, also if the session belongs to another user
 * - ERROR_INVALID_ARGUMENT: the client has acknowledged this number or a later one
 * - ERROR_BUSY: the number is more than SESSION_WRITES_MAX above the last acknowledged one
 */
[[nodiscard]] int session_begin_write(struct state *state, uint64_t user,
                                      const struct kv_session_write *write,
                                      struct kv_result *result, bool *ret_answered);
/* Whether a stored answer matches the command. Its results must be of the same kinds as the
 * command's operations. They may contain only keys that the command names, because the client is
 * authorized to read those. A mismatch means that the client has reused the number of another
 * write. */
bool session_answer_fits(const struct kv_result *result, const Raftkv__V1__Command *command);
/* Whether an answer is small enough to be stored: at most SESSION_ANSWER_MAX. */
bool session_can_remember(const struct kv_result *result);
/* Stores the answer, after the write. */
[[nodiscard]] int session_end_write(struct state *state, const struct kv_session_write *write,
                                    const struct kv_result *result);
/* Sets the final count of a range delete in its answer, if that is still stored. */
[[nodiscard]] int session_correct_answer(struct state *state, const struct kv_session_write *write,
                                         uint64_t deleted);
