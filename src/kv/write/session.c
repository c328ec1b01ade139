#include "kv/write/session.h"

#include <endian.h>
#include <errno.h>

#include "base/limits.h"
#include "base/memory.h"
#include "kv/lease/lease.h"

static struct bytes answer_name(uint64_t session, uint64_t number, struct buffer *memory) {
    uint64_t ordered = htobe64(number);

    return shared_name(SHARED_ANSWER, session,
                       (struct bytes){(const uint8_t *)&ordered, sizeof ordered}, memory);
}

/* Deletes the stored answers that the client acknowledges. The loop can stop after
 * SESSION_WRITES_MAX numbers, because no stored answer is more than that many above the previous
 * acknowledgement. */
static int take_answered(struct state *state, const struct kv_session_write *write,
                         Raftkv__V1__StoredLease *lease) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    uint64_t count = write->answered > lease->answered ? write->answered - lease->answered : 0;
    int r;

    if (count == 0)
        return 0;
    for (uint64_t i = 1; i <= count && i <= SESSION_WRITES_MAX; i++) {
        r = state_delete_shared(state, answer_name(write->session, lease->answered + i, &memory));
        if (r < 0)
            return r;
    }
    lease->answered = write->answered;
    return lease_write(state, write->session, lease);
}

static int read_answer(struct state *state, const struct kv_session_write *write,
                       struct kv_result *ret) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    Raftkv__V1__StoredAnswer *answer;
    struct bytes data;
    int r = state_get_shared(state, answer_name(write->session, write->number, &memory), &data);

    if (r != 0)
        return r;
    answer = raftkv__v1__stored_answer__unpack(NULL, data.size, data.data);
    if (!answer)
        return -EIO;
    *ret = (struct kv_result){
        .code = (enum error_code)answer->code,
        .revision = answer->revision,
        .existed = answer->existed,
        .deleted = answer->deleted,
        .lease = answer->lease,
        .reason = answer->reason,
        .transaction = TAKE(answer->transaction),
    };
    raftkv__v1__stored_answer__free_unpacked(answer, NULL);
    return 0;
}

int session_begin_write(struct state *state, uint64_t user, const struct kv_session_write *write,
                        struct kv_result *result, bool *ret_answered) {
    Raftkv__V1__StoredLease lease;
    uint64_t answered;
    int r = lease_read_for(state, user, write->session, &lease);

    if (r < 0)
        return r;
    *ret_answered = true;
    /* A lease cannot be a session if the client chose its ID. That ID may once have belonged to a
     * session that has ended, whose writes must not be repeated. */
    if (r != 0 || lease.chosen)
        return result->code = ERROR_SESSION_ENDED, 0;
    answered = write->answered > lease.answered ? write->answered : lease.answered;
    if (write->number <= answered)
        return result->code = ERROR_INVALID_ARGUMENT, 0;
    if (write->number - answered > SESSION_WRITES_MAX) {
        result->code = ERROR_BUSY;
        result->limit = KV_LIMIT_SESSION_WRITES;
        return 0;
    }
    r = take_answered(state, write, &lease);
    if (r == 0)
        r = read_answer(state, write, result);
    *ret_answered = r == 0;
    return r < 0 ? r : 0;
}

static bool is_key(const Raftkv__V1__KeyValue *item, ProtobufCBinaryData key) {
    return bytes_compare(bytes_in(item->key), bytes_in(key)) == 0;
}

static bool are_in(Raftkv__V1__KeyValue **items, size_t count, const struct kv_range *range) {
    for (size_t i = 0; i < count; i++)
        if (!range_holds(range, bytes_in(items[i]->key)))
            return false;
    return true;
}

static bool response_matches(const Raftkv__V1__TransactionResponse *response,
                             const Raftkv__V1__TransactionRequest *request);

/* Whether a stored result matches the operation. Their kinds can be compared directly, because an
 * operation and its result have the same field number in their oneofs. */
static bool result_fits(const Raftkv__V1__TransactionResult *result,
                        const Raftkv__V1__TransactionOperation *operation) {
    const Raftkv__V1__DeleteRequest *delete = operation->delete_;
    struct kv_range range;

    if ((int)result->body_case != (int)operation->body_case)
        return false;
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
        return !result->get->item || is_key(result->get->item, operation->get->key);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        range = kv_list_options_of(operation->list).range;
        return are_in(result->list->items, result->list->n_items, &range);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        return !result->put->previous || is_key(result->put->previous, operation->put->key);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION:
        return response_matches(result->transaction, operation->transaction);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
        if (!delete->range)
            return result->delete_->n_previous == 0 ||
                   is_key(result->delete_->previous[0], delete->key);
        range = kv_range_of(delete->range);
        return are_in(result->delete_->previous, result->delete_->n_previous, &range);
    default:
        return false;
    }
}

static bool results_fit(const Raftkv__V1__TransactionResponse *response,
                        Raftkv__V1__TransactionOperation **operations, size_t count) {
    if (response->n_results != count)
        return false;
    for (size_t i = 0; i < count; i++)
        if (!result_fits(response->results[i], operations[i]))
            return false;
    return true;
}

static bool response_matches(const Raftkv__V1__TransactionResponse *response,
                             const Raftkv__V1__TransactionRequest *request) {
    return response->succeeded
               ? results_fit(response, request->operations, request->n_operations)
               : response->failed_compare < request->n_compares &&
                     results_fit(response, request->otherwise, request->n_otherwise);
}

bool session_answer_fits(const struct kv_result *result, const Raftkv__V1__Command *command) {
    const Raftkv__V1__TransactionResponse *response = result->transaction;
    const Raftkv__V1__TransactionRequest *request = command->transaction;

    if (command->body_case != RAFTKV__V1__COMMAND__BODY_TRANSACTION)
        return !response;
    if (!response)
        return result->code != ERROR_OK;
    return response_matches(response, request);
}

static Raftkv__V1__StoredAnswer answer_of(const struct kv_result *result) {
    Raftkv__V1__StoredAnswer answer = RAFTKV__V1__STORED_ANSWER__INIT;

    answer.code = result->code;
    answer.revision = result->revision;
    answer.existed = result->existed;
    answer.deleted = result->deleted;
    answer.lease = result->lease;
    answer.reason = result->reason;
    answer.transaction = result->transaction;
    return answer;
}

bool session_can_remember(const struct kv_result *result) {
    Raftkv__V1__StoredAnswer answer = answer_of(result);

    return raftkv__v1__stored_answer__get_packed_size(&answer) <= SESSION_ANSWER_MAX;
}

/* A write that ends its own session stores nothing, so a retry gets ERROR_SESSION_ENDED. */
int session_end_write(struct state *state, const struct kv_session_write *write,
                      const struct kv_result *result) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    Raftkv__V1__StoredAnswer answer = answer_of(result);

    if (result->code == ERROR_BUSY || result->ended_lease == write->session)
        return 0;
    return shared_put_message(state, answer_name(write->session, write->number, &memory),
                              &answer.base);
}

int session_correct_answer(struct state *state, const struct kv_session_write *write,
                           uint64_t deleted) {
    struct kv_result result;
    int r = read_answer(state, write, &result);

    if (r != 0)
        return r == ERROR_NOT_FOUND ? 0 : r;
    result.deleted = deleted;
    result.existed = deleted > 0;
    r = session_end_write(state, write, &result);
    raftkv__v1__transaction_response__free_unpacked(result.transaction, NULL);
    return r;
}
