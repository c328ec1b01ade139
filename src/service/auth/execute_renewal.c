/*
 * Renews the certificates of users. The request is a linearizable read, so a node cannot sign if it
 * has missed the removal of the user, or has been removed itself.
 */
#include <string.h>

#include "base/journal.h"
#include "service/auth/audit.h"
#include "service/auth/auth.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/core/protocol.h"

enum { CERTIFICATE_SIZE_MAX = 16 * 1024, RENEWALS_PER_USER = RENEWALS_PER_SECOND / 2 };

static int validate_renewal(const Raftkv__V1__Request *request, struct failure *failure) {
    size_t size = strlen(request->renew_certificate->certificate);

    if (size > 0 && size <= CERTIFICATE_SIZE_MAX)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The certificate has %zu bytes; it must have 1 to %d.", size,
                       CERTIFICATE_SIZE_MAX);
}

/* Limits the renewals per second, in total and for each user. Signing takes time on the loop
 * thread, and one user must not use up the whole limit. */
static bool take_turn(struct service *service, const struct kv_user *user) {
    struct renewals *renewals = &service->auth->renewals;
    uint64_t now = service->host->now(service->host), id = user ? user->stored->id : 0;
    size_t own = 0;

    if (now - renewals->since >= 1000)
        *renewals = (struct renewals){.since = now};
    for (size_t i = 0; i < renewals->count; i++)
        own += renewals->users[i] == id;
    if (renewals->count == RENEWALS_PER_SECOND || own == RENEWALS_PER_USER)
        return false;
    renewals->users[renewals->count++] = id;
    return true;
}

static int check_holder(const struct read *read, const char *holder, struct failure *failure) {
    const struct kv_user *user = kv_find_user(read->access, holder);
    const struct asker *asker = &read->call->caller.asker;
    const struct signer *signer = read->call->service->signer;
    struct bytes certificate = text_bytes(read->call->request->renew_certificate->certificate);
    const struct certificate_id id = signer->identify(certificate);

    if (!rights_administers(read->access, asker) && user != rights_find_user(read->access, asker))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "Only %s or an administrator may renew this certificate.", holder);
    if (!user)
        return failure_set(failure, ERROR_NOT_FOUND,
                           "The certificate is not renewed, because the user %s does not exist.",
                           holder);
    if (kv_certificate_is_revoked(read->access, &id))
        return failure_set(failure, ERROR_PERMISSION_DENIED, "The certificate has been revoked.");
    /* Do not move an administrator's certificate to the new CA. A removed machine may still have
     * such a certificate, and a unit that renews it. */
    if (user->administers && signer->is_rotating && signer->changes_authority(signer, certificate))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "The CA is being replaced. %s is an administrator, and needs a new "
                           "invitation afterwards.",
                           holder);
    return 0;
}

static void send_certificate(struct call *call, const struct signer *signer,
                             struct buffer *certificate) {
    _cleanup_(buffer_deinit) struct buffer authority = BUFFER_NULL, crl = BUFFER_NULL;
    Raftkv__V1__RenewCertificateResponse body;

    signer->export_authority(signer, &authority, &crl, NULL);
    buffer_append(certificate, "", 1);
    buffer_append(&crl, "", 1);
    raftkv__v1__renew_certificate_response__init(&body);
    body.certificate = (char *)certificate->data;
    body.crl = (char *)crl.data;
    call_answer(call, RESPONSE_OF(RENEW_CERTIFICATE, renew_certificate, &body));
}

static void log_renewal(const struct call *call, const char *holder) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CERTIFICATE_RENEWED);
    const struct audit_name user = audit_name_of(call->service, &call->caller.asker);

    journal_field(&event, "RAFTKV_USER=%s", user.text);
    journal_field(&event, "RAFTKV_SUBJECT=%s", holder);
    journal_with(LOG_INFO, event.fields, "Request by %s: renew-certificate %s.", user.text, holder);
}

static void answer_renewal(struct read *read) {
    _cleanup_(buffer_deinit) struct buffer certificate = BUFFER_NULL;
    struct call *call = read->call;
    const char *text = call->request->renew_certificate->certificate;
    const struct signer *signer = call_require_signer(call);
    char holder[SIGNER_NAME_MAX + 1];
    struct failure failure;

    if (!signer)
        return;
    if (!take_turn(call->service, rights_find_user(read->access, &call->caller.asker))) {
        call_fail_with(call, ERROR_BUSY, "Too many certificates are being renewed at once.");
        return;
    }
    if (signer->renew(signer, (struct bytes){(const uint8_t *)text, strlen(text)},
                      rights_administers(read->access, &call->caller.asker), holder, &certificate,
                      &failure) != 0 ||
        check_holder(read, holder, &failure) != 0) {
        refuse_call(call, &failure);
        return;
    }
    log_renewal(call, holder);
    send_certificate(call, signer, &certificate);
}

static const struct reader renewal_reader = {.answer = answer_renewal};

const struct request_handler renewal_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_RENEW_CERTIFICATE,
        .needs = NEEDS_USER,
        .validate = validate_renewal,
        .execute = read_index_wait,
        .reads_state = true,
        .reader = &renewal_reader,
    },
    {0},
};
