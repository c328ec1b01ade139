#include "service/core/validate.h"

#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/limits.h"
#include "base/version.h"
#include "kv/kv.h"
#include "proto/requests.h"
#include "service/keys/validate_keys.h"

enum { EXCERPT_MAX = 64 };

/* The start of a text from outside, fit to be shown in a message. */
struct excerpt {
    char text[EXCERPT_MAX + 4];
};

static struct excerpt excerpt_of(const char *text) {
    struct excerpt excerpt;
    size_t n = 0;

    for (; n < EXCERPT_MAX && text[n]; n++)
        excerpt.text[n] = text[n] >= ' ' && text[n] <= '~' ? text[n] : '?';
    strcpy(excerpt.text + n, text[n] ? "..." : "");
    return excerpt;
}

static int validate_name(const char *name, struct failure *failure) {
    if (!member_name_valid(name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "'%s' is not a member's name; a name has 1 to %d letters, digits and "
                           "underscores, and does not begin with a digit.",
                           excerpt_of(name).text, MEMBER_NAME_MAX);
    return 0;
}

static int validate_newcomer(const char *name, const char *peer_address, struct failure *failure) {
    int r = validate_name(name, failure);

    if (r != 0)
        return r;
    if (!address_valid(peer_address))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "'%s' is not a peer address; an address is HOST:PORT, where HOST is a "
                           "name, an IPv4 address or an IPv6 address in brackets, and PORT 1 to "
                           "65535.",
                           excerpt_of(peer_address).text);
    if (address_is_wildcard(peer_address))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The peer address '%s' is a wildcard; give an address at which the "
                           "other members reach the node.",
                           excerpt_of(peer_address).text);
    return 0;
}

static int validate_backup(const Raftkv__V1__BackupRequest *backup, struct failure *failure) {
    if (backup->token == 0 && (backup->sequence != 0 || backup->end))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A backup is begun with its first chunk, number 0; later ones go with "
                           "the token that came with it.");
    return 0;
}

/* ---- leases and sessions ---- */

static int validate_grant_lease(const Raftkv__V1__GrantLeaseRequest *grant,
                                struct failure *failure) {
    if (grant->ttl_ms < LEASE_TTL_MIN_MS || grant->ttl_ms > LEASE_TTL_MAX_MS)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The lease is to live for %llu ms; a lease lives for %d ms to %llu ms "
                           "(30 days) without being renewed.",
                           (unsigned long long)grant->ttl_ms, LEASE_TTL_MIN_MS, LEASE_TTL_MAX_MS);
    return 0;
}

static int validate_renew_leases(const Raftkv__V1__RenewLeasesRequest *renew,
                                 struct failure *failure) {
    if (renew->n_leases == 0 || renew->n_leases > LEASES_RENEWED_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%zu leases are to be renewed; one request renews 1 to %d.",
                           renew->n_leases, LEASES_RENEWED_MAX);
    return 0;
}

static int validate_revoke_lease(const Raftkv__V1__RevokeLeaseRequest *revoke,
                                 struct failure *failure) {
    if (revoke->lease == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request names no lease to revoke; its id is a number above 0.");
    return 0;
}

static int validate_leases(const Raftkv__V1__LeasesRequest *leases, struct failure *failure) {
    if (leases->lease > 0 && (leases->from > 0 || leases->limit > 0))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "One lease was asked for, and a part of all leases (from, limit); "
                           "a request has one of the two.");
    if (leases->limit > LEASES_LISTED_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%u leases were asked for; an answer has at most %d (0: %d).",
                           leases->limit, LEASES_LISTED_MAX, LEASES_LISTED_DEFAULT);
    return 0;
}

/* ---- users and roles ---- */

static int validate_user_name(const char *what, const char *name, struct failure *failure) {
    size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                 "._-@+");

    if (length == 0 || length > USER_NAME_MAX || name[length])
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "'%s' is not the name of a %s; it has 1 to %d letters, digits and the "
                           "characters . _ - @ +",
                           excerpt_of(name).text, what, USER_NAME_MAX);
    return 0;
}

static int validate_password(const char *password, struct failure *failure) {
    if (strlen(password) > PASSWORD_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The password has %zu bytes; a password has at most %d.",
                           strlen(password), PASSWORD_MAX);
    return 0;
}

static int validate_role(const Raftkv__V1__AccessRole *role, struct failure *failure) {
    int r;

    if (!role)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The request has no role.");
    r = validate_user_name("role", role->name, failure);
    if (r == 0 && role->n_permissions > PERMISSIONS_MAX)
        r = failure_set(failure, ERROR_TOO_LARGE,
                        "The role has %zu permissions; a role has at most %d.", role->n_permissions,
                        PERMISSIONS_MAX);
    for (size_t i = 0; r == 0 && i < role->n_permissions; i++) {
        const Raftkv__V1__Permission *permission = role->permissions[i];

        if (!permission->read && !permission->write)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "Permission %zu of the role allows nothing; it allows keys to be "
                               "read, written, or both.",
                               i + 1);
        r = permission->range ? validate_key_range(permission->range, failure) : 0;
    }
    return r;
}

static int validate_set_user(const Raftkv__V1__SetUserRequest *set, struct failure *failure) {
    int r;

    if (!set->user)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The request has no user.");
    r = validate_user_name("user", set->user->name, failure);
    if (r == 0 && set->user->n_roles > ROLES_OF_USER_MAX)
        r = failure_set(failure, ERROR_TOO_LARGE, "The user has %zu roles; a user has at most %d.",
                        set->user->n_roles, ROLES_OF_USER_MAX);
    for (size_t i = 0; r == 0 && i < set->user->n_roles; i++)
        r = validate_user_name("role", set->user->roles[i], failure);
    if (r == 0 && set->user->account == UINT32_MAX)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "%u is the id of no account, but says that one is not known.", UINT32_MAX);
    if (r == 0 && set->password[0] && set->remove_password)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "The password is to be set and removed; a request has one of the two.");
    return r != 0 ? r : validate_password(set->password, failure);
}

/* Whether it is a command to the state machine, which remembers what it has answered. */
static bool is_write_of_state(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
    case RAFTKV__V1__REQUEST__BODY_DELETE:
    case RAFTKV__V1__REQUEST__BODY_GRANT_LEASE:
    case RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE:
        return true;
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        return !transaction_only_reads(request->transaction);
    default:
        return false;
    }
}

static int validate_session(const Raftkv__V1__Request *request, struct failure *failure) {
    if (request->session == 0 && request->number == 0 && request->answered == 0)
        return 0;
    if (request->session == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request has a number in a session, but names no session, which is "
                           "a lease.");
    if (request->number == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request names a session, but has no number in it; the writes of a "
                           "session are numbered from 1.");
    if (request->answered >= request->number)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request is write %llu of its session, and says that the writes up "
                           "to %llu are answered; only earlier ones can be.",
                           (unsigned long long)request->number,
                           (unsigned long long)request->answered);
    if (!is_write_of_state(request))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "Only puts, deletes, transactions that write, and grants and revocations "
            "of leases belong to a session.");
    return 0;
}

static int validate_body(const Raftkv__V1__Request *request, struct failure *failure) {
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        return validate_put(request->put, failure);
    case RAFTKV__V1__REQUEST__BODY_GET:
        return validate_get(request->get, failure);
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        return validate_delete(request->delete_, failure);
    case RAFTKV__V1__REQUEST__BODY_LIST:
        return validate_list(request->list, failure);
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        return validate_transaction(request->transaction, failure);
    case RAFTKV__V1__REQUEST__BODY_GRANT_LEASE:
        return validate_grant_lease(request->grant_lease, failure);
    case RAFTKV__V1__REQUEST__BODY_RENEW_LEASES:
        return validate_renew_leases(request->renew_leases, failure);
    case RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE:
        return validate_revoke_lease(request->revoke_lease, failure);
    case RAFTKV__V1__REQUEST__BODY_LEASES:
        return validate_leases(request->leases, failure);
    case RAFTKV__V1__REQUEST__BODY_WATCH:
    case RAFTKV__V1__REQUEST__BODY_UNWATCH:
        return failure_set(
            failure, ERROR_UNSUPPORTED,
            "A watch is followed on the node that was asked, and can't be forwarded.");
    case RAFTKV__V1__REQUEST__BODY_STATUS:
    case RAFTKV__V1__REQUEST__BODY_SNAPSHOT:
    case RAFTKV__V1__REQUEST__BODY_MEMBERS:
    case RAFTKV__V1__REQUEST__BODY_STATS:
    case RAFTKV__V1__REQUEST__BODY_OPERATION:
    case RAFTKV__V1__REQUEST__BODY_OPERATIONS:
    case RAFTKV__V1__REQUEST__BODY_BARRIER:
    case RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER:
    case RAFTKV__V1__REQUEST__BODY_PENDING:
    case RAFTKV__V1__REQUEST__BODY_ACCESS:
    case RAFTKV__V1__REQUEST__BODY_WHO_AM_I:
        return 0;
    case RAFTKV__V1__REQUEST__BODY_SET_ROLE:
        return validate_role(request->set_role->role, failure);
    case RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE:
        return validate_user_name("role", request->remove_role->name, failure);
    case RAFTKV__V1__REQUEST__BODY_SET_USER:
        return validate_set_user(request->set_user, failure);
    case RAFTKV__V1__REQUEST__BODY_REMOVE_USER:
        return validate_user_name("user", request->remove_user->name, failure);
    case RAFTKV__V1__REQUEST__BODY_AUTHENTICATE:
        return validate_password(request->authenticate->password, failure);
    case RAFTKV__V1__REQUEST__BODY_ACCEPT:
        return validate_name(request->accept->name, failure);
    case RAFTKV__V1__REQUEST__BODY_REJECT:
        return validate_name(request->reject->name, failure);
    case RAFTKV__V1__REQUEST__BODY_BACKUP:
        return validate_backup(request->backup, failure);
    case RAFTKV__V1__REQUEST__BODY_ADD_VOTER:
        return validate_newcomer(request->add_voter->name, request->add_voter->peer_address,
                                 failure);
    case RAFTKV__V1__REQUEST__BODY_ADD_NONVOTER:
        return validate_newcomer(request->add_nonvoter->name, request->add_nonvoter->peer_address,
                                 failure);
    case RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER:
        return validate_name(request->remove_server->name, failure);
    case RAFTKV__V1__REQUEST__BODY_DEMOTE_VOTER:
        return validate_name(request->demote_voter->name, failure);
    case RAFTKV__V1__REQUEST__BODY_TRANSFER_LEADERSHIP:
        if (request->transfer_leadership->name[0] == 0)
            return 0;
        return validate_name(request->transfer_leadership->name, failure);
    default:
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The request has no body that raftkv %s knows; exactly one must be set.",
                           raftkv_version);
    }
}

int validate_request(const Raftkv__V1__Request *request, struct failure *failure) {
    int r;

    /* All bodies are messages, in one union. */
    if (request->body_case == RAFTKV__V1__REQUEST__BODY__NOT_SET || !request->put)
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The request has no body that raftkv %s knows; exactly one must be set.",
                           raftkv_version);
    if (request->timeout_ms > REQUEST_TIMEOUT_MAX_MS)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The timeout is %u ms; it is at most %d ms (0: %d ms).",
                           request->timeout_ms, REQUEST_TIMEOUT_MAX_MS, REQUEST_TIMEOUT_DEFAULT_MS);
    r = validate_body(request, failure);
    return r != 0 ? r : validate_session(request, failure);
}
