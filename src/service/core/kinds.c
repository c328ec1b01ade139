/* The table of requests: a new one is added here, in validate.c, and in a function that executes
 * it. */
#include "service/internal.h"

static bool always(const Raftkv__V1__Request *request) {
    (void)request;
    return true;
}

static bool never(const Raftkv__V1__Request *request) {
    (void)request;
    return false;
}

static bool unless_stale_get(const Raftkv__V1__Request *request) {
    return !request->get->stale;
}

static bool unless_stale_list(const Raftkv__V1__Request *request) {
    return !request->list->stale;
}

static bool unless_stale_members(const Raftkv__V1__Request *request) {
    return !request->members->stale;
}

static const struct request_kind kinds[] = {
    [RAFTKV__V1__REQUEST__BODY_PUT] =
        {
            .name = "put",
            .needs = NEEDS_KEYS,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_PUT,
            .needs_leader = always,
            .execute = execute_put,
        },
    [RAFTKV__V1__REQUEST__BODY_GET] =
        {
            .name = "get",
            .needs = NEEDS_KEYS,
            .answer = RAFTKV__V1__RESPONSE__BODY_GET,
            .needs_leader = unless_stale_get,
            .reads_state = true,
            .execute = execute_get,
        },
    [RAFTKV__V1__REQUEST__BODY_DELETE] =
        {
            .name = "delete",
            .needs = NEEDS_KEYS,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_DELETE,
            .needs_leader = always,
            .execute = execute_delete,
        },
    [RAFTKV__V1__REQUEST__BODY_LIST] =
        {
            .name = "list",
            .needs = NEEDS_KEYS,
            .answer = RAFTKV__V1__RESPONSE__BODY_LIST,
            .needs_leader = unless_stale_list,
            .reads_state = true,
            .execute = execute_list,
        },
    [RAFTKV__V1__REQUEST__BODY_TRANSACTION] =
        {
            .name = "transaction",
            .needs = NEEDS_KEYS,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_TRANSACTION,
            .needs_leader = always,
            .reads_state = true,
            .execute = execute_transaction,
        },
    [RAFTKV__V1__REQUEST__BODY_GRANT_LEASE] =
        {
            .name = "grant-lease",
            .needs = NEEDS_USER,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_GRANT_LEASE,
            .needs_leader = always,
            .execute = execute_grant_lease,
        },
    [RAFTKV__V1__REQUEST__BODY_RENEW_LEASES] =
        {
            .name = "renew-leases",
            .needs = NEEDS_USER,
            .answer = RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES,
            .needs_leader = always,
            .execute = execute_renew_leases,
        },
    [RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE] =
        {
            .name = "revoke-lease",
            .needs = NEEDS_USER,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_REVOKE_LEASE,
            .needs_leader = always,
            .execute = execute_revoke_lease,
        },
    [RAFTKV__V1__REQUEST__BODY_LEASES] =
        {
            .name = "leases",
            .needs = NEEDS_ADMINISTRATOR,
            .answer = RAFTKV__V1__RESPONSE__BODY_LEASES,
            .needs_leader = always,
            .execute = execute_leases,
        },
    [RAFTKV__V1__REQUEST__BODY_STATUS] =
        {
            .name = "status",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_STATUS,
            .needs_leader = never,
            .execute = execute_status,
        },
    [RAFTKV__V1__REQUEST__BODY_MEMBERS] =
        {
            .name = "members",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_MEMBERS,
            .needs_leader = unless_stale_members,
            .execute = execute_members,
        },
    [RAFTKV__V1__REQUEST__BODY_SNAPSHOT] =
        {
            .name = "snapshot",
            .needs = NEEDS_ADMINISTRATOR,
            .answer = RAFTKV__V1__RESPONSE__BODY_SNAPSHOT,
            .needs_leader = never,
            .execute = execute_snapshot,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_BACKUP] =
        {
            .name = "backup",
            .needs = NEEDS_ADMINISTRATOR,
            .answer = RAFTKV__V1__RESPONSE__BODY_BACKUP,
            .needs_leader = never,
            .execute = execute_backup,
        },
    [RAFTKV__V1__REQUEST__BODY_STATS] =
        {
            .name = "stats",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_STATS,
            .needs_leader = never,
            .execute = execute_stats,
        },
    [RAFTKV__V1__REQUEST__BODY_OPERATION] =
        {
            .name = "operation",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_OPERATION,
            .needs_leader = never,
            .execute = execute_operation,
        },
    [RAFTKV__V1__REQUEST__BODY_OPERATIONS] =
        {
            .name = "operations",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_OPERATIONS,
            .needs_leader = never,
            .execute = execute_operations,
        },
    [RAFTKV__V1__REQUEST__BODY_BARRIER] =
        {
            .name = "barrier",
            .needs = NEEDS_USER,
            .answer = RAFTKV__V1__RESPONSE__BODY_BARRIER,
            .needs_leader = always,
            .execute = execute_barrier,
        },
    [RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER] =
        {
            .name = "verify-leader",
            .needs = NEEDS_USER,
            .answer = RAFTKV__V1__RESPONSE__BODY_VERIFY_LEADER,
            .needs_leader = always,
            .execute = execute_verify_leader,
        },
    [RAFTKV__V1__REQUEST__BODY_ADD_NONVOTER] =
        {
            .name = "add-nonvoter",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_CONFIGURATION,
            .needs_leader = always,
            .execute = execute_change,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_ADD_VOTER] =
        {
            .name = "add-voter",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_CONFIGURATION,
            .needs_leader = always,
            .execute = execute_change,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_PENDING] =
        {
            .name = "pending",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_PENDING,
            .needs_leader = always,
            .execute = execute_pending,
        },
    [RAFTKV__V1__REQUEST__BODY_ACCEPT] =
        {
            .name = "accept",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_CONFIGURATION,
            .needs_leader = always,
            .execute = execute_accept,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_REJECT] =
        {
            .name = "reject",
            .needs = NEEDS_ADMINISTRATOR,
            .answer = RAFTKV__V1__RESPONSE__BODY_REJECT,
            .needs_leader = always,
            .execute = execute_reject,
        },
    [RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER] =
        {
            .name = "remove-server",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_CONFIGURATION,
            .needs_leader = always,
            .execute = execute_change,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_DEMOTE_VOTER] =
        {
            .name = "demote-voter",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_CONFIGURATION,
            .needs_leader = always,
            .execute = execute_change,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_TRANSFER_LEADERSHIP] =
        {
            .name = "transfer-leadership",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_TRANSFER_LEADERSHIP,
            .needs_leader = always,
            .execute = execute_change,
            .is_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_SET_ROLE] =
        {
            .name = "set-role",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_SET_ROLE,
            .needs_leader = always,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE] =
        {
            .name = "remove-role",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_REMOVE_ROLE,
            .needs_leader = always,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_SET_USER] =
        {
            .name = "set-user",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_SET_USER,
            .needs_leader = always,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_REMOVE_USER] =
        {
            .name = "remove-user",
            .needs = NEEDS_ADMINISTRATOR,
            .writes = true,
            .answer = RAFTKV__V1__RESPONSE__BODY_REMOVE_USER,
            .needs_leader = always,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_ACCESS] =
        {
            .name = "access",
            .needs = NEEDS_ADMINISTRATOR,
            .answer = RAFTKV__V1__RESPONSE__BODY_ACCESS,
            .needs_leader = always,
            .reads_state = true,
            .execute = execute_look_at_access,
        },
    [RAFTKV__V1__REQUEST__BODY_AUTHENTICATE] =
        {
            .name = "authenticate",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_AUTHENTICATE,
            .needs_leader = always,
            .reads_state = true,
            .execute = execute_look_at_access,
        },
    [RAFTKV__V1__REQUEST__BODY_WHO_AM_I] =
        {
            .name = "who-am-i",
            .needs = NEEDS_NOTHING,
            .answer = RAFTKV__V1__RESPONSE__BODY_WHO_AM_I,
            .needs_leader = never,
            .execute = execute_who_am_i,
        },
};

const struct request_kind *request_kind(const Raftkv__V1__Request *request) {
    size_t body = (size_t)request->body_case;

    if (body >= sizeof kinds / sizeof kinds[0] || !kinds[body].execute)
        return NULL;
    return &kinds[body];
}

size_t request_kind_count(void) {
    return sizeof kinds / sizeof kinds[0];
}

size_t request_kind_number(const struct request_kind *kind) {
    return (size_t)(kind - kinds);
}

const struct request_kind *request_kind_at(size_t number) {
    return kinds[number].execute ? &kinds[number] : NULL;
}

bool request_writes(const Raftkv__V1__Request *request) {
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        return !kv_transaction_only_reads(request->transaction);
    return request_kind(request)->writes;
}

static bool has_put(Raftkv__V1__TransactionOperation **operations, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
            return true;
    return false;
}

bool request_grows(const Raftkv__V1__Request *request) {
    const Raftkv__V1__TransactionRequest *transaction = request->transaction;

    if (request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        return has_put(transaction->operations, transaction->n_operations) ||
               has_put(transaction->otherwise, transaction->n_otherwise);
    return request->body_case == RAFTKV__V1__REQUEST__BODY_PUT ||
           request->body_case == RAFTKV__V1__REQUEST__BODY_GRANT_LEASE;
}
