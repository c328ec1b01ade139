/* The table of requests: a new one is added here, in validate.c, and in a function that executes
 * it. */
#include "service/internal.h"

static const struct request_handler kinds[] = {
    [RAFTKV__V1__REQUEST__BODY_PUT] =
        {
            .needs = NEEDS_KEYS,
            .execute = execute_put,
        },
    [RAFTKV__V1__REQUEST__BODY_GET] =
        {
            .needs = NEEDS_KEYS,
            .reads_state = true,
            .execute = execute_get,
        },
    [RAFTKV__V1__REQUEST__BODY_DELETE] =
        {
            .needs = NEEDS_KEYS,
            .execute = execute_delete,
        },
    [RAFTKV__V1__REQUEST__BODY_LIST] =
        {
            .needs = NEEDS_KEYS,
            .reads_state = true,
            .execute = execute_list,
        },
    [RAFTKV__V1__REQUEST__BODY_TRANSACTION] =
        {
            .needs = NEEDS_KEYS,
            .reads_state = true,
            .execute = execute_transaction,
        },
    [RAFTKV__V1__REQUEST__BODY_GRANT_LEASE] =
        {
            .needs = NEEDS_USER,
            .execute = execute_grant_lease,
        },
    [RAFTKV__V1__REQUEST__BODY_RENEW_LEASES] =
        {
            .needs = NEEDS_USER,
            .execute = execute_renew_leases,
        },
    [RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE] =
        {
            .needs = NEEDS_USER,
            .execute = execute_revoke_lease,
        },
    [RAFTKV__V1__REQUEST__BODY_LEASES] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_leases,
        },
    [RAFTKV__V1__REQUEST__BODY_STATUS] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_status,
        },
    [RAFTKV__V1__REQUEST__BODY_MEMBERS] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_members,
        },
    [RAFTKV__V1__REQUEST__BODY_SNAPSHOT] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_snapshot,
        },
    [RAFTKV__V1__REQUEST__BODY_BACKUP] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_backup,
            .own_operation = true,
        },
    [RAFTKV__V1__REQUEST__BODY_STATS] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_stats,
        },
    [RAFTKV__V1__REQUEST__BODY_OPERATION] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_operation,
        },
    [RAFTKV__V1__REQUEST__BODY_OPERATIONS] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_operations,
        },
    [RAFTKV__V1__REQUEST__BODY_BARRIER] =
        {
            .needs = NEEDS_USER,
            .execute = execute_barrier,
        },
    [RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER] =
        {
            .needs = NEEDS_USER,
            .execute = execute_verify_leader,
        },
    [RAFTKV__V1__REQUEST__BODY_ADD_NONVOTER] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change,
        },
    [RAFTKV__V1__REQUEST__BODY_ADD_VOTER] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change,
        },
    [RAFTKV__V1__REQUEST__BODY_PENDING] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_pending,
        },
    [RAFTKV__V1__REQUEST__BODY_ACCEPT] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_accept,
        },
    [RAFTKV__V1__REQUEST__BODY_REJECT] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_reject,
        },
    [RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change,
        },
    [RAFTKV__V1__REQUEST__BODY_DEMOTE_VOTER] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change,
        },
    [RAFTKV__V1__REQUEST__BODY_TRANSFER_LEADERSHIP] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change,
        },
    [RAFTKV__V1__REQUEST__BODY_SET_ROLE] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_SET_USER] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_REMOVE_USER] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .execute = execute_change_of_access,
        },
    [RAFTKV__V1__REQUEST__BODY_ACCESS] =
        {
            .needs = NEEDS_ADMINISTRATOR,
            .reads_state = true,
            .execute = execute_look_at_access,
        },
    [RAFTKV__V1__REQUEST__BODY_AUTHENTICATE] =
        {
            .needs = NEEDS_NOTHING,
            .reads_state = true,
            .execute = execute_look_at_access,
        },
    [RAFTKV__V1__REQUEST__BODY_WHO_AM_I] =
        {
            .needs = NEEDS_NOTHING,
            .execute = execute_who_am_i,
        },
};

const struct request_handler *request_handler(const Raftkv__V1__Request *request) {
    size_t body = (size_t)request->body_case;

    if (body >= sizeof kinds / sizeof kinds[0] || !kinds[body].execute)
        return NULL;
    return &kinds[body];
}
