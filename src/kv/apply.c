/* Applying committed entries to the state. */
#include "kv/kv.h"

#include <errno.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"
#include "kv/access/access_edit.h"
#include "kv/access/access_write.h"
#include "kv/command.h"
#include "kv/invitations.h"
#include "kv/write/delete_range.h"
#include "kv/mvcc/history.h"
#include "kv/lease/lease.h"
#include "kv/members.h"
#include "kv/write/session.h"
#include "kv/mvcc/times.h"
#include "kv/transaction/transaction.h"
#include "proto/reason.h"

static void note_lease(const struct writer *writer, uint64_t lease) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    shared_add_name(writer->records, shared_name(SHARED_LEASE, lease, (struct bytes){0}, &memory));
}

static int grant_lease(const struct writer *writer, const Raftkv__V1__GrantLeaseCommand *grant,
                       struct kv_result *result) {
    int r = lease_grant(writer->state, writer->user, writer->revision, grant, &result->lease);

    result->granted_ttl_ms = grant->ttl_ms;
    result->granted_to = writer->user;
    note_lease(writer, result->lease ?: writer->revision);
    return r;
}

static int end_lease(const struct writer *writer, const Raftkv__V1__EndLeaseCommand *end,
                     struct kv_result *result) {
    Raftkv__V1__StoredLease stored;
    int r =
        end->granted > 0 ? lease_read_granted(writer->state, end->lease, end->granted, &stored) : 0;

    result->ended_lease = end->lease;
    note_lease(writer, end->lease);
    return r != 0 ? r : write_end_lease(writer, end->lease, &result->deleted);
}

static int apply_body(const struct writer *writer, const Raftkv__V1__Command *command,
                      struct kv_result *result) {
    switch (command->body_case) {
    case RAFTKV__V1__COMMAND__BODY_PUT:
        return write_put(writer, bytes_in(command->put->key), bytes_in(command->put->value), 0,
                         &result->existed);
    case RAFTKV__V1__COMMAND__BODY_DELETE:
        return write_delete(writer, bytes_in(command->delete_->key), &result->existed);
    case RAFTKV__V1__COMMAND__BODY_TRANSACTION:
        /* A session stores the response. */
        return transaction_execute(writer, command->transaction,
                                   writer->unawaited && !command->session ? NULL
                                                                          : &result->transaction)
                   ?: delete_range_find(writer->state, result);
    case RAFTKV__V1__COMMAND__BODY_GRANT_LEASE:
        return grant_lease(writer, command->grant_lease, result);
    case RAFTKV__V1__COMMAND__BODY_END_LEASE:
        return end_lease(writer, command->end_lease, result);
    case RAFTKV__V1__COMMAND__BODY_LEASE_CHECKPOINT:
        return lease_checkpoint_apply(writer->state, command->lease_checkpoint);
    case RAFTKV__V1__COMMAND__BODY_COMPACT:
        return kv_apply_compact(writer->state, command->compact, result);
    case RAFTKV__V1__COMMAND__BODY_DELETE_RANGE:
        return delete_range_begin(writer, command, result);
    case RAFTKV__V1__COMMAND__BODY_CONTINUE_DELETE:
        return delete_range_continue(writer, command->continue_delete, result);
    case RAFTKV__V1__COMMAND__BODY_SET_ROLE:
    case RAFTKV__V1__COMMAND__BODY_REMOVE_ROLE:
    case RAFTKV__V1__COMMAND__BODY_SET_USER:
    case RAFTKV__V1__COMMAND__BODY_REMOVE_USER:
        return access_write(writer, command, &result->access);
    case RAFTKV__V1__COMMAND__BODY_EDIT_ACCESS:
        return access_edit(writer, command->edit_access, result);
    case RAFTKV__V1__COMMAND__BODY_UPDATE_MEMBERS:
        return kv_update_members(writer->state, command->update_members, &result->members);
    case RAFTKV__V1__COMMAND__BODY_INVITATION:
        return kv_apply_invitation(writer, command->invitation, result);
    default:
        return ERROR_INTERNAL;
    }
}

static int record_shared(const struct writer *writer) {
    struct bytes names = buffer_bytes(writer->records), name;
    int r = 0;

    while (r == 0 && shared_next_name(&names, &name))
        r = recorder_add_record(writer->recorder, writer->revision, name);
    return r;
}

static bool exceeds_quota(uint64_t quota, uint64_t before, uint64_t after) {
    return quota > 0 && after > quota && after > before;
}

/* What it wrote is undone when it ends with an error, which is its result then. */
static int apply_in_part(const struct writer *writer, const Raftkv__V1__Command *command,
                         struct kv_result *result) {
    struct state *state = writer->state;
    uint64_t live_bytes = state_live_bytes(state);
    int r;

    state_begin_part(state);
    recorder_begin_part(writer->recorder);
    writer->records->size = 0;
    r = apply_body(writer, command, result) ?: record_shared(writer);
    if (r == 0 && exceeds_quota(command->quota, live_bytes, state_live_bytes(state)))
        r = ERROR_NO_SPACE;
    if (r == 0 && command->session && !session_can_remember(result))
        r = KV_LIMIT_SESSION_ANSWER;
    if (writer->recorder->last.revision == writer->revision)
        result->work += (writer->recorder->last.number + 1) * KV_KEY_WORK;
    state_end_part(state, r == 0);
    recorder_end_part(writer->recorder, r == 0);
    if (r != 0) {
        kv_result_deinit(result);
        *result = (struct kv_result){
            .code = r > 0 ? r : 0, .revision = writer->revision, .work = result->work};
    }
    if (r == KV_NO_SUCH_KEY) {
        result->code = ERROR_NOT_FOUND;
        result->reason = REASON(KEY_NOT_FOUND);
    } else if (r == KV_FOREIGN_LEASE) {
        result->code = ERROR_NOT_FOUND;
        result->foreign_lease = true;
    } else if (r == KV_FUTURE_REVISION) {
        result->code = ERROR_INVALID_ARGUMENT;
        result->reason = REASON(FUTURE_REVISION);
    } else if (r >= ERROR_CODE_COUNT) {
        result->code = ERROR_TOO_LARGE;
        result->limit = r;
    }
    return r < 0 ? r : 0;
}

/* Most of all commands: they can't fail halfway, and every version knows them. */
static bool is_plain(const Raftkv__V1__Command *command) {
    return (command->body_case == RAFTKV__V1__COMMAND__BODY_PUT && command->quota == 0) ||
           command->body_case == RAFTKV__V1__COMMAND__BODY_DELETE;
}

static uint32_t protocol_of_user(const Raftkv__V1__SetUserCommand *command) {
    bool has_ticket = command->password && command->password->ticket_hash.len > 0;

    return has_ticket || command->only_new ? PROTOCOL_V5 : PROTOCOL_V3;
}

/* The version of the peers' protocol that came with a command that is not plain. */
static uint32_t protocol_of(const Raftkv__V1__Command *command) {
    if (command->quota > 0)
        return PROTOCOL_V8;
    if (command->shares_leases)
        return PROTOCOL_V6;
    switch (command->body_case) {
    case RAFTKV__V1__COMMAND__BODY_SET_ROLE:
        return command->set_role->inspect ? PROTOCOL_V10 : PROTOCOL_V3;
    case RAFTKV__V1__COMMAND__BODY_REMOVE_ROLE:
    case RAFTKV__V1__COMMAND__BODY_REMOVE_USER:
        return PROTOCOL_V3;
    case RAFTKV__V1__COMMAND__BODY_TRANSACTION:
        if (command->protocol >= PROTOCOL_V6)
            return PROTOCOL_V6;
        return command->protocol > 0 ? PROTOCOL_V5 : PROTOCOL_V2;
    case RAFTKV__V1__COMMAND__BODY_GRANT_LEASE:
        if (command->grant_lease->generated)
            return PROTOCOL_V8;
        return command->grant_lease->lease ? PROTOCOL_V5 : PROTOCOL_V2;
    case RAFTKV__V1__COMMAND__BODY_COMPACT:
        return command->compact->deletes ? PROTOCOL_V6 : PROTOCOL_V5;
    case RAFTKV__V1__COMMAND__BODY_SET_USER:
        return protocol_of_user(command->set_user);
    case RAFTKV__V1__COMMAND__BODY_EDIT_ACCESS:
        return PROTOCOL_V5;
    case RAFTKV__V1__COMMAND__BODY_UPDATE_MEMBERS:
        return kv_protocol_of_updates(command->update_members);
    case RAFTKV__V1__COMMAND__BODY_INVITATION:
        return PROTOCOL_V6;
    case RAFTKV__V1__COMMAND__BODY_LEASE_CHECKPOINT:
        return PROTOCOL_V4;
    default:
        return PROTOCOL_V2;
    }
}

static int apply_in_session(const struct writer *writer, const Raftkv__V1__Command *command,
                            struct kv_result *result) {
    struct kv_session_write write = {command->session, command->number, command->answered};
    bool answered = false;
    int r = session_begin_write(writer->state, writer->user, &write, result, &answered);

    if (r == 0 && answered && !session_answer_fits(result, command)) {
        kv_result_deinit(result);
        *result = (struct kv_result){.code = ERROR_INVALID_ARGUMENT, .revision = writer->revision};
    } else if (r == 0 && answered) {
        r = delete_range_find(writer->state, result);
    }
    if (r != 0 || answered)
        return r;
    r = (is_plain(command) ? apply_body : apply_in_part)(writer, command, result);
    return r != 0 ? r : session_end_write(writer->state, &write, result);
}

static int apply_command(struct writer *writer, const struct log_entry *entry,
                         struct kv_result *result) {
    ARENA_ON_STACK(arena, 1024);
    const Raftkv__V1__Command *command = command_decode(&arena, entry->data, entry->size);
    int r;

    if (command ? command->protocol > PROTOCOL_MAX
                : command_is_newer(&arena, entry->data, entry->size))
        return -EPROTONOSUPPORT;
    if (!command) {
        result->code = ERROR_INTERNAL;
        return 0;
    }
    if (command->time > 0) {
        writer->clock_step = command->clock_step;
        r = kv_advance_time(writer->state, (struct kv_moment){writer->revision, command->time},
                            command->clock_step, &writer->recorder->time);
        if (r != 0)
            return r;
    }
    r = access_check_unchanged(writer->state, command->access);
    if (r != 0) {
        result->code = r > 0 ? r : 0;
        result->roles_changed = r > 0;
        return r < 0 ? r : 0;
    }
    writer->user = command->user;
    writer->shares_leases = command->shares_leases;
    writer->checked_leases->size = 0;
    writer->extended = command->protocol >= PROTOCOL_V5;
    writer->protocol = command->protocol;
    writer->response_limit = command->response_limit;
    if (is_plain(command) && !command->session)
        return apply_body(writer, command, result);
    state_set_protocol(writer->state, protocol_of(command));
    return (command->session ? apply_in_session : apply_in_part)(writer, command, result);
}

uint32_t kv_protocol(const struct state *state) {
    return state_protocol(state);
}

void kv_result_deinit(struct kv_result *result) {
    if (result->transaction)
        raftkv__v1__transaction_response__free_unpacked(TAKE(result->transaction), NULL);
    buffer_deinit(&result->lease_uses);
    result->access = kv_access_unref(result->access);
    if (result->members)
        raftkv__v1__stored_members__free_unpacked(TAKE(result->members), NULL);
    if (result->invitation)
        raftkv__v1__invitation__free_unpacked(TAKE(result->invitation), NULL);
}

static int apply_entry(struct writer *writer, const struct log_entry *entry,
                       struct kv_result *result) {
    *result = (struct kv_result){.code = ERROR_OK, .revision = writer->revision};
    writer->result = result;
    switch (entry->type) {
    case ENTRY_COMMAND:
        return apply_command(writer, entry, result);
    case ENTRY_BARRIER:
        return 0;
    case ENTRY_CHANGE:
        state_set_configuration(writer->state, writer->revision, entry->data, entry->size);
        return 0;
    default:
        result->code = ERROR_INTERNAL;
        return 0;
    }
}

static void prefetch(struct state *state, const struct log_entry *entries, size_t count) {
    struct bytes keys[STATE_PREFETCH_MAX];
    size_t found = 0;

    for (size_t i = 0; i < count && i < STATE_PREFETCH_MAX; i++)
        found += command_peek_key((struct bytes){entries[i].data, entries[i].size}, &keys[found]);
    state_prefetch(state, keys, found);
}

/* Returns how many entries were applied, in the open transaction. */
static int apply_entries(struct state *state, struct recorder *recorder, uint64_t first_index,
                         const struct log_entry *entries, size_t count, uint64_t weight_max,
                         bool awaits, struct kv_result *results, size_t *ret_done) {
    _cleanup_(buffer_deinit) struct buffer records = BUFFER_NULL, checked_leases = BUFFER_NULL;
    size_t answered = 0;
    struct writer writer = {
        .state = state,
        .answered = &answered,
        .recorder = recorder,
        .records = &records,
        .checked_leases = &checked_leases,
        .unawaited = !awaits,
    };
    uint64_t weight = state_weight(state);
    size_t done = 0;
    int r = kv_current_time(state, &recorder->time);

    *ret_done = 0;
    if (r != 0)
        return r;
    do {
        uint64_t time = recorder->time;

        if (done % STATE_PREFETCH_MAX == 0)
            prefetch(state, entries + done, count - done);
        writer.revision = first_index + done;
        writer.clock_step = false;
        r = apply_entry(&writer, &entries[done], &results[done]);
        results[done].changed = recorder->last.revision == writer.revision;
        if (results[done].work > KV_SLICE_WORK)
            answered += results[done].work * KV_BYTES_PER_WORK;
        results[done].time = recorder->time;
        results[done].new_time = recorder->time != time || writer.clock_step;
        results[done].clock_step = writer.clock_step;
        done++;
    } while (r >= 0 && done < count && state_weight(state) - weight + answered < weight_max);
    if (r >= 0)
        recorder_end(recorder);
    *ret_done = done;
    return r;
}

int kv_apply_some(struct state *state, uint64_t first_index, const struct log_entry *entries,
                  size_t count, uint64_t weight_max, bool awaits, struct kv_result *results,
                  size_t *ret_count, struct kv_changes *ret_changes) {
    struct recorder recorder = {.state = state, .wanted = ret_changes};
    uint64_t applied_index, applied_term;
    size_t done;
    int r;

    state_applied(state, &applied_index, &applied_term);
    check(count > 0);
    check(first_index == applied_index + 1);
    r = state_begin(state);
    if (r < 0)
        return r;
    r = apply_entries(state, &recorder, first_index, entries, count, weight_max, awaits, results,
                      &done);
    recorder_deinit(&recorder);
    if (r < 0)
        state_abort(state);
    else
        r = state_commit(state, first_index + done - 1, entries[done - 1].term);
    for (size_t i = 0; r < 0 && i < done; i++)
        kv_result_deinit(&results[i]);
    if (r == 0)
        *ret_count = done;
    return r;
}

int kv_apply(struct state *state, uint64_t first_index, const struct log_entry *entries,
             size_t count, struct kv_result *results) {
    size_t done;

    return kv_apply_some(state, first_index, entries, count, UINT64_MAX, true, results, &done,
                         NULL);
}
