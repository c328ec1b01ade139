/* Writes on the leader: one proposal each. */
#include "base/check.h"
#include "base/memory.h"
#include "service/auth/rights.h"
#include "service/internal.h"

/* The lease that a request is about; 0: it is a transaction, and may be about several. */
static uint64_t lease_of(const Raftkv__V1__Request *request) {
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        return request->put->lease;
    return request->body_case == RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE
               ? request->revoke_lease->lease
               : 0;
}

static void explain_too_large(const struct call *call, struct failure *failure) {
    if (lease_of(call->request) > 0)
        failure_set(failure, ERROR_TOO_LARGE,
                    "The lease would have more than %d keys, or more than %d bytes of keys and "
                    "values; nothing happened.",
                    LEASE_KEYS_MAX, LEASE_BYTES_MAX);
    else
        failure_set(failure, ERROR_TOO_LARGE,
                    "The ranges to delete have more than %d keys or %d bytes, the answer would "
                    "have more than %d bytes or %d keys, or a lease more than %d keys or %d bytes; "
                    "nothing happened.",
                    RANGE_DELETE_KEYS_MAX, RANGE_DELETE_BYTES_MAX, TRANSACTION_ANSWER_MAX,
                    LIST_ITEMS_MAX, LEASE_KEYS_MAX, LEASE_BYTES_MAX);
}

static void explain_busy(const struct call *call, struct failure *failure) {
    if (call->request->body_case == RAFTKV__V1__REQUEST__BODY_GRANT_LEASE)
        failure_set(failure, ERROR_BUSY, "There are %d leases already; nothing happened.",
                    LEASES_MAX);
    else if (call->request->session == 0)
        failure_set(failure, ERROR_BUSY,
                    "The keys of %d deleted ranges are still being removed; nothing happened.",
                    RANGE_DELETES_MAX);
    else
        failure_set(failure, ERROR_BUSY,
                    "The write has a number more than %d above those whose answers the client has; "
                    "nothing happened.",
                    SESSION_WRITES_MAX);
}

/* Why the state machine did not do what it was to do. */
static void explain(const struct call *call, const struct kv_result *result,
                    struct failure *failure) {
    const Raftkv__V1__Request *request = call->request;

    switch (result->code) {
    case ERROR_TOO_LARGE:
        explain_too_large(call, failure);
        break;
    case ERROR_BUSY:
        explain_busy(call, failure);
        break;
    case ERROR_NOT_FOUND:
        if (lease_of(request) > 0)
            failure_set(failure, ERROR_NOT_FOUND, "There is no lease %llu; nothing happened.",
                        (unsigned long long)lease_of(request));
        else
            failure_set(failure, ERROR_NOT_FOUND,
                        "The transaction puts a key with a lease that there is not; nothing "
                        "happened.");
        break;
    case ERROR_SESSION_ENDED:
        failure_set(failure, ERROR_SESSION_ENDED,
                    "Session %llu has ended. Nothing happened now; whether the write took effect "
                    "when it was sent before is unknown.",
                    (unsigned long long)request->session);
        break;
    case ERROR_PERMISSION_DENIED:
        failure_set(failure, ERROR_PERMISSION_DENIED,
                    "Lease %llu has a key that its owner may not write any more, so it can't be "
                    "revoked by him. It ends when its time is over.",
                    (unsigned long long)lease_of(request));
        break;
    case ERROR_INVALID_ARGUMENT:
        failure_set(failure, ERROR_INVALID_ARGUMENT,
                    "Number %llu of session %llu belongs to another write, or to one whose answer "
                    "the client has; each write has a new number.",
                    (unsigned long long)request->number, (unsigned long long)request->session);
        break;
    default:
        failure_set(failure, result->code,
                    "The state machine did not accept the command at revision %llu.",
                    (unsigned long long)result->revision);
        break;
    }
}

static void answer_put(struct call *call, const struct kv_result *result) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;

    put.revision = result->revision;
    put.created = !result->existed;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
    response.put = &put;
    call_answer(call, &response);
}

void answer_deleted(struct call *call, uint64_t revision, uint64_t deleted, bool at_least) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__DeleteResponse answer = RAFTKV__V1__DELETE_RESPONSE__INIT;

    call->stage = &stage_routing;
    answer.revision = revision;
    answer.existed = deleted > 0;
    answer.deleted = deleted;
    answer.at_least = at_least;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_DELETE;
    response.delete_ = &answer;
    call_answer(call, &response);
}

static void answer_written(struct call *call, const struct kv_result *result) {
    struct failure failure;

    if (result->transaction) {
        answer_transacted(call, result->transaction);
        return;
    }
    if (result->code != ERROR_OK && call->handler->execute != execute_change_of_access) {
        explain(call, result, &failure);
        call_fail(call, &failure);
        return;
    }
    switch (call->request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        answer_put(call, result);
        break;
    case RAFTKV__V1__REQUEST__BODY_GRANT_LEASE:
        answer_granted(call, result);
        break;
    case RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE:
        answer_revoked(call, result);
        break;
    case RAFTKV__V1__REQUEST__BODY_SET_ROLE:
    case RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE:
    case RAFTKV__V1__REQUEST__BODY_SET_USER:
    case RAFTKV__V1__REQUEST__BODY_REMOVE_USER:
        answer_access_changed(call, result);
        break;
    default:
        if (call->request->delete_->range)
            range_delete_answer(call, result);
        else
            answer_deleted(call, result->revision, result->existed, false);
        break;
    }
}

static void written(struct proposal *proposal, const struct failure *failure, const void *result) {
    struct call *call = container_of(proposal, struct call, proposal);

    /* An ended call was only kept for the proposal's sake. */
    if (!call->ended) {
        call->stage = &stage_routing;
        if (!failure && ((const struct kv_result *)result)->roles_changed) {
            route_call(call);
        } else if (!failure) {
            answer_written(call, result);
        } else if (failure->code == ERROR_NOT_LEADER ||
                   call_tries_again(call, failure->outcome_unknown)) {
            route_call_again(call, call->service->identity->member_id);
        } else {
            call_fail(call, failure);
        }
    }
    call_release(call);
}

/* Whether it is about leases, a session included: then the state machine needs to know whose. */
static bool uses_leases(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        return request->session > 0 || request->put->lease > 0;
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        return request->session > 0;
    default:
        return true;
    }
}

static const struct stage stage_proposed = {.name = "proposed", .may_take_effect = true};

void write_propose(struct call *call, uint8_t *data, size_t size) {
    const struct kv_session_write write = {
        .session = call->request->session,
        .number = call->request->number,
        .answered = call->request->answered,
    };
    uint64_t user = rights_lease_owner(call->service->access, &call->asker);
    uint64_t access = rights_version(call->service->access, &call->asker);

    if (write.session > 0 && !members_understand(call, "sessions")) {
        free(data);
        return;
    }
    if (write.session > 0)
        kv_encode_session(&write, &data, &size);
    if (access > 0)
        kv_encode_asker(uses_leases(call->request) ? user : 0, access, &data, &size);
    call->proposal = (struct proposal){
        .data = data,
        .size = size,
        .type = ENTRY_COMMAND,
        .grows = call->grows,
        .done = written,
    };
    call->stage = &stage_proposed;
    call_hold(call);
    member_propose(call->service->member, &call->proposal);
}

void execute_put(struct call *call) {
    const Raftkv__V1__PutRequest *put = call->request->put;
    uint8_t *data;
    size_t size;

    if (put->only_if || put->previous || put->lease > 0) {
        transaction_propose(call);
        return;
    }
    kv_encode_put(put->key.data, put->key.len, put->value.data, put->value.len, &data, &size);
    write_propose(call, data, size);
}

void execute_delete(struct call *call) {
    const Raftkv__V1__DeleteRequest *delete = call->request->delete_;
    uint8_t *data;
    size_t size;

    if (delete->range && !delete->previous) {
        range_delete_propose(call);
        return;
    }
    if (delete->range || delete->only_if || delete->previous) {
        transaction_propose(call);
        return;
    }
    kv_encode_delete(delete->key.data, delete->key.len, &data, &size);
    write_propose(call, data, size);
}
