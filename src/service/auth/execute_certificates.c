/* update-certificates: records and revokes the certificates of a user; see user_record.h. */
#include <inttypes.h>
#include <sys/param.h>

#include "base/address.h"
#include "base/check.h"
#include "proto/user_certificates.h"
#include "service/auth/audit.h"
#include "service/auth/auth.h"
#include "service/auth/rights.h"
#include "service/auth/user_record.h"
#include "service/core/core.h"
#include "service/core/write.h"

constexpr uint64_t TIME_MAX = UINT64_C(1)
                              << 37; /* a time must fit in a CRL and in a serial number */

typedef Raftkv__V1__UserCertificate Certificate;

/* ---- validation ---- */

static int validate_time(uint64_t time, struct failure *failure) {
    if (time <= TIME_MAX)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The time %" PRIu64 " is too late; give it in seconds since 1970.", time);
}

static int validate_certificate(const Certificate *certificate, struct failure *failure) {
    if (certificate->serial.len != CERTIFICATE_SERIAL_SIZE &&
        (certificate->serial.len > 0 || certificate->invitation == 0))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The certificate's serial has %zu bytes; it must have %d, or none if "
                           "the invitation is set.",
                           certificate->serial.len, CERTIFICATE_SERIAL_SIZE);
    if (MAX(strlen(certificate->host), strlen(certificate->address)) > CERTIFICATE_ORIGIN_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "The certificate's host and address may each have at most %d bytes.",
                           CERTIFICATE_ORIGIN_MAX);
    return validate_time(MAX(certificate->issued, certificate->revoked), failure);
}

static int validate_revocations(const Raftkv__V1__UpdateCertificatesRequest *body,
                                struct failure *failure) {
    int r = 0;

    if (body->user[0] || body->certificate || body->revoke_until > 0 || body->n_roles > 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "With revocations, leave the user and all other fields empty.");
    for (size_t i = 0; r == 0 && i < body->n_revocations; i++) {
        const Certificate *entry = body->revocations[i];

        if (entry->serial.len != CERTIFICATE_SERIAL_SIZE || entry->revoked == 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "Revocation %zu needs a serial of %d bytes, and a time in revoked.",
                               i + 1, CERTIFICATE_SERIAL_SIZE);
        r = validate_time(entry->revoked, failure);
    }
    return r;
}

static int validate_roles(const Raftkv__V1__UpdateCertificatesRequest *body,
                          struct failure *failure) {
    int r = 0;

    if (body->n_roles > (body->certificate && !body->certificate->revoked ? ROLES_OF_USER_MAX : 0))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Give at most %d roles, and only with a new certificate.",
                           ROLES_OF_USER_MAX);
    for (size_t i = 0; r == 0 && i < body->n_roles; i++)
        r = validate_access_name("role", body->roles[i], failure);
    return r;
}

static int validate_update(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__UpdateCertificatesRequest *body = request->update_certificates;
    int r;

    if (body->n_revocations > 0)
        return validate_revocations(body, failure);
    r = validate_access_name("user", body->user, failure) ?: validate_roles(body, failure);
    if (r != 0)
        return r;
    if (!body->certificate == (body->revoke_until == 0))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Set either certificate or revoke_until.");
    return body->certificate ? validate_certificate(body->certificate, failure)
                             : validate_time(body->revoke_until, failure);
}

/* ---- changes to a copy of the user, whose list has room for one more certificate ---- */

/* Revokes all of the user's certificates by advancing revoked_until. Certificates from invitations
 * are dropped from the list. The others stay, because their keys may be certified again by hand. */
static void revoke_all(Raftkv__V1__User *user, uint64_t until) {
    size_t kept = 0;

    user->revoked_until = until;
    for (size_t i = 0; i < user->n_certificates; i++)
        if (user->certificates[i]->invitation == 0)
            user->certificates[kept++] = user->certificates[i];
    user->n_certificates = kept;
}

static void remove_at(Raftkv__V1__User *user, size_t index) {
    for (user->n_certificates--; index < user->n_certificates; index++)
        user->certificates[index] = user->certificates[index + 1];
}

/* If the user's list is full, forgets the oldest certificate that is not revoked. That certificate
 * stays valid. */
static bool make_room(Raftkv__V1__User *user) {
    for (size_t i = 0; user->n_certificates >= CERTIFICATES_OF_USER_MAX; i++) {
        if (i >= user->n_certificates)
            return false;
        if (user->certificates[i]->revoked == 0)
            remove_at(user, i);
    }
    return true;
}

/* Merges the recorded certificate `old` into the requested one. Recorded fields take precedence, so
 * that a request cannot undo a revocation. */
static void merge(Certificate *certificate, const Certificate *old) {
    certificate->revoked = old->revoked ?: certificate->revoked;
    certificate->issued = old->issued ?: certificate->issued;
    if (old->serial.len > 0)
        certificate->serial = old->serial;
    certificate->host = old->host;
    certificate->address = old->address;
}

static bool put_certificate(Raftkv__V1__User *user, size_t capacity, Certificate *certificate) {
    size_t at;

    for (at = 0; at < user->n_certificates; at++) {
        if (user_certificate_compare(user->certificates[at], certificate) != 0)
            continue;
        merge(certificate, user->certificates[at]);
        user->certificates[at] = certificate;
        return true;
    }
    if (!make_room(user))
        return false;
    check(user->n_certificates < MIN(capacity, CERTIFICATES_OF_USER_MAX)); /* the list has room */
    at = user->n_certificates++;
    for (; at > 0 && user_certificate_compare(user->certificates[at - 1], certificate) > 0; at--)
        user->certificates[at] = user->certificates[at - 1];
    user->certificates[at] = certificate;
    return true;
}

/* ---- the request ---- */

static bool gives_up_own(const struct call *call) {
    const Raftkv__V1__UpdateCertificatesRequest *body = call->request->update_certificates;
    const struct certificate_id *id = &call->caller.asker.certificate;
    const Certificate own = user_certificate_of(id);

    return body->certificate && body->certificate->revoked > 0 &&
           strcmp(body->user, id->holder) == 0 &&
           user_certificate_compare(body->certificate, &own) == 0;
}

static bool require_permission(struct call *call) {
    const struct asker *asker = &call->caller.asker;
    struct failure failure;

    if (gives_up_own(call) || (rights_administers(call->service->access, asker) &&
                               !without_roles_distrusts(call->service, asker)))
        return true;
    failure_set(&failure, ERROR_PERMISSION_DENIED,
                "Users other than administrators may only revoke the certificate that they are "
                "connected with.");
    refuse_call(call, &failure);
    return false;
}

/* Whether the request comes from another address than the one recorded when the machine joined.
 * Both the address in the request and the address of the connection must differ from it, because
 * behind NAT only the connection's address matches. A recorded loopback address identifies no
 * machine. */
static bool has_other_address(const struct call *call, const Certificate *recorded) {
    const char *reported = call->request->update_certificates->certificate->address;
    const char *joined = host_unmapped(recorded->address);

    if (!*reported || !*joined || host_is_loopback(joined))
        return false;
    return strcmp(joined, reported) != 0 && strcmp(joined, call->caller.asker.address) != 0;
}

/* Fails the call and returns false if a clone is trying to revoke its certificate. A cloned machine
 * has the certificate of the original, which must keep its access. So a request that names a host
 * takes effect only if the certificate is recorded for that host. A clone often keeps the host
 * name, so a request may name an address too. */
static bool require_same_host(struct call *call, const Raftkv__V1__User *user) {
    const Certificate *requested = call->request->update_certificates->certificate, *recorded;

    if (!gives_up_own(call) || !*requested->host)
        return true;
    recorded = user_certificate_find(user, requested);
    if (!recorded || !*recorded->host)
        call_fail_with(call, ERROR_COMPARE_FAILED, "The cluster has not recorded its host.");
    else if (strcmp(recorded->host, requested->host) != 0)
        call_fail_with(call, ERROR_COMPARE_FAILED, "It was issued to the host %s, not to %s.",
                       recorded->host, requested->host);
    else if (has_other_address(call, recorded))
        call_fail_with(call, ERROR_COMPARE_FAILED,
                       "It was issued to a host at %s, so this machine may be a clone.",
                       host_unmapped(recorded->address));
    else
        return true;
    return false;
}

/* When users revoke their own certificate, the fields in the request are ignored: a false serial
 * number would put another user's certificate in a CRL. */
static Certificate requested_certificate(const struct call *call, uint64_t now) {
    Certificate certificate = *call->request->update_certificates->certificate;

    if (gives_up_own(call)) {
        certificate = user_certificate_of(&call->caller.asker.certificate);
        certificate.revoked = now;
    }
    return certificate;
}

static void add_revocations(struct call *call) {
    const Raftkv__V1__UpdateCertificatesRequest *body = call->request->update_certificates;
    _cleanup_(buffer_deinit) struct buffer added = BUFFER_NULL;

    certificates_collect_revoked(body->revocations, body->n_revocations, &added);
    revocations_propose(call, &added);
}

static void execute_update(struct call *call) {
    const Raftkv__V1__UpdateCertificatesRequest *body = call->request->update_certificates;
    const struct kv_user *old = kv_find_user(call->service->access, body->user);
    uint64_t now = call->service->host->wall_clock(call->service->host) / 1000;
    _cleanup_free_ Certificate **list = NULL;
    Certificate certificate;
    Raftkv__V1__User user;
    size_t capacity;

    if (!require_permission(call))
        return;
    if (body->n_revocations > 0) {
        add_revocations(call);
        return;
    }
    if (!old) {
        call_fail_with(call, ERROR_NOT_FOUND, "The user %s does not exist.", body->user);
        return;
    }
    user = *old->stored->user;
    if (!require_same_host(call, &user))
        return;
    /* An invitation creates a user without the revocation of a removed namesake. */
    user.revoked_until = MAX(user.revoked_until, revocations_of_name(call->service, user.name));
    capacity = user.n_certificates + 1;
    list = xcalloc(capacity, sizeof(Certificate *));
    for (size_t i = 0; i < user.n_certificates; i++)
        list[i] = user.certificates[i];
    user.certificates = list;
    if (!body->certificate) {
        revoke_all(&user, MAX(body->revoke_until, user_record_cutoff(call->service, &user)));
        user_record_replace(call, &user);
        return;
    }
    certificate = requested_certificate(call, now);
    if (body->n_roles > 0 && !user_certificate_find(&user, &certificate)) {
        user.roles = body->roles;
        user.n_roles = body->n_roles;
    }
    if (!put_certificate(&user, capacity, &certificate)) {
        call_fail_with(
            call, ERROR_TOO_LARGE,
            "User %s already has the maximum of %d revoked certificates. To make room, move the "
            "machines that you keep to a new user with \"raftkvctl invite\" and \"raftkvctl join "
            "--force\". Then lock out the rest with \"raftkvctl certificate revoke user %s\".",
            body->user, CERTIFICATES_OF_USER_MAX, body->user);
        return;
    }
    user_record_replace(call, &user);
}

static void updated(struct call *call, const struct kv_result *result) {
    const Raftkv__V1__UpdateCertificatesRequest *request = call->request->update_certificates;
    Raftkv__V1__AccessChangedResponse body = RAFTKV__V1__ACCESS_CHANGED_RESPONSE__INIT;

    if (result->code == ERROR_TOO_LARGE) {
        call_fail_with(
            call, ERROR_TOO_LARGE,
            "Users and roles together would exceed their size limit. Remove some first.");
        return;
    }
    if (result->code == ERROR_COMPARE_FAILED) {
        call_fail_with(call, ERROR_COMPARE_FAILED,
                       "The new roles would leave the cluster without an administrator.");
        return;
    }
    if (result->code != ERROR_OK) {
        write_fail(call, result);
        return;
    }
    /* Log only revocations and roles. A new certificate is logged as the use of its invitation. */
    if (!request->certificate || request->certificate->revoked > 0 || request->n_roles > 0)
        audit_access(call, request->n_revocations > 0 ? "revocations" : request->user);
    body.revision = result->revision;
    call_answer(call, RESPONSE_OF(UPDATE_CERTIFICATES, update_certificates, &body));
}

const struct request_handler certificate_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_UPDATE_CERTIFICATES,
        .needs = NEEDS_USER,
        .validate = validate_update,
        .execute = execute_update,
        .applied = updated,
    },
    {0},
};
