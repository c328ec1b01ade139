#include "raftkvctl/setup/credentials.h"

#include <errno.h>

#include "base/address.h"
#include "base/shell.h"
#include "base/utf8.h"
#include "base/without_const.h"
#include "raftkvctl/certificates/renewal.h"
#include "raftkvctl/certificates/signing.h"
#include "raftkvctl/routing/local_admin.h"
#include "raftkvctl/setup/old_certificate.h"
#include "raftkvctl/setup/units.h"
#include "raftkvctl/transport/invitation.h"
#include "raftkvctl/transport/machine.h"

bool credentials_exist(const char *directory) {
    return certificate_file_refuse(directory, FILE_CERTIFICATE, NULL) != 0 ||
           certificate_file_refuse(directory, FILE_KEY, NULL) != 0;
}

bool credentials_trust(const char *directory, const struct invitation_token *token) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *authorities = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    uint8_t fingerprint[sizeof token->fingerprint];
    struct failure ignored;

    if (certificates_load(path, &authorities, &text, &ignored) != 0)
        return false;
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        certificate_fingerprint(sk_X509_value(authorities, i), fingerprint);
        if (memcmp(fingerprint, token->fingerprint, sizeof fingerprint) == 0)
            return true;
    }
    return false;
}

enum own_certificate credentials_examine(struct task *task, const char *directory) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;
    struct terms terms;
    bool is_administrator;

    hazard_set_subject(task, HAZARD_USER_CERTIFICATE, "%s", directory);
    hazard_set_subject(task, HAZARD_FOREIGN_CERTIFICATE, "%s", directory);
    if (certificate_file_refuse(directory, FILE_CERTIFICATE, NULL) == 0)
        return OWN_NONE;
    if (certificate_load(directory, &certificate, &ignored) != 0)
        return OWN_FOREIGN;
    certificate_summarize(certificate, &summary);
    is_administrator = strcmp(summary.identity.name, ADMINISTRATOR) == 0;
    if (authority_load(task->arguments->saved_authority ?: authority_directory(task->arguments),
                       &authority, &ignored) == 0 &&
        certificate_is_signed_by(certificate, authority.certificate))
        return is_administrator ? OWN_ADMINISTRATOR : OWN_USER;
    terms = certificate_terms(certificate, 0);
    return is_administrator && terms.renewable && terms.invitation == 0 ? OWN_LEFTOVER
                                                                        : OWN_FOREIGN;
}

bool credentials_are_leftover(struct task *task, const char *directory) {
    enum own_certificate own = credentials_examine(task, directory);

    return own == OWN_LEFTOVER ||
           (own == OWN_FOREIGN && (task->announced & HAZARD(FOREIGN_CERTIFICATE)));
}

/* Writes the TLS files. The certificate comes last, because a client uses the key as soon as the
 * certificate exists. */
static int save(struct task *task, const char *directory, enum certificate_kind kind, EVP_PKEY *key,
                X509 *certificate, const struct trust *trust) {
    _cleanup_(secret_buffer_deinit) struct buffer secret = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
    bool replaces = certificate_file_refuse(directory, FILE_CERTIFICATE, NULL) != 0;
    int r;

    certificate_summarize(certificate, &summary);
    certificate_key_to_pem(key, &secret);
    certificate_to_pem(certificate, &text);
    r = certificate_file_write(directory, FILE_KEY, kind, &secret, true, &task->failure);
    if (r == 0)
        r = authorities_add(directory, kind, trust->authorities, &task->failure);
    if (r == 0)
        r = crls_add(directory, kind, trust->crls, &task->failure);
    if (r == 0)
        r = certificate_file_write(directory, FILE_CERTIFICATE, kind, &text, true, &task->failure);
    if (r == 0)
        task_report(task, "%s certificate of %s %s in %s.",
                    replaces ? "Replaced the" : "Created the key and",
                    kind == CERTIFICATE_NODE ? "node" : "user", summary.identity.name, directory);
    return r;
}

/* ---- from this machine's CA ---- */

int credentials_issue(struct task *task, const char *directory, const struct subject *identity,
                      EVP_PKEY *key, int64_t lifetime) {
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    const char *authority = authority_directory(task->arguments);
    const struct terms terms = {.lifetime = lifetime,
                                .renewable = true,
                                .last_revocation = identity->kind == CERTIFICATE_USER
                                                       ? task->admin_revoked
                                                       : task->node_revoked};
    int r;

    /* Only a join has a running cluster to ask. */
    if (task->command == SETUP_JOIN)
        r = sign_after_revocations(&issuer, authority, identity, key, terms, &certificate,
                                   &task->failure);
    else
        r = issuer_open(&issuer, authority, &task->failure)
                ?: issuer_sign(&issuer, identity, key, &terms, &certificate, &task->failure);
    return r != 0 ? r : save(task, directory, identity->kind, key, certificate, &issuer.trust);
}

int credentials_issue_administrator(struct task *task, const char *directory, int64_t lifetime) {
    const struct subject identity = {CERTIFICATE_USER, .name = without_const(ADMINISTRATOR)};
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL, *fresh = NULL;
    int r = certificate_key_load(directory, &key, &task->failure);
    bool is_new = r == ERROR_NOT_FOUND;

    if (r == 0) {
        r = credentials_issue(task, directory, &identity, key, lifetime);
        is_new = r == ERROR_INVALID_ARGUMENT; /* the key's certificate has been revoked */
    }
    if (!is_new)
        return r;
    return certificate_key_new(&fresh, &task->failure)
               ?: credentials_issue(task, directory, &identity, fresh, lifetime)
               ?: old_certificate_record_host(directory, &task->failure);
}

/* ---- from the cluster ---- */

static int use_invitation(struct task *task, const struct invitation_token *token, EVP_PKEY *key,
                          const struct subject *identity, const char *peer_address,
                          Response **ret) {
    Raftkv__V1__UseInvitationRequest body;
    _cleanup_(certificate_request_free) X509_REQ *signing_request = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *hosts = xstrdup(identity->addresses ? identity->addresses : "");
    _cleanup_free_ char **list = xcalloc(strlen(hosts) + 1, sizeof *list);
    _cleanup_free_ char *host = machine_name();
    char *rest = hosts;
    int r = certificate_request_new(identity, key, &signing_request, &task->failure);

    if (r != 0)
        return r;
    certificate_request_to_pem(signing_request, &text);
    buffer_append(&text, "", 1);
    raftkv__v1__use_invitation_request__init(&body);
    body.certificate_request = (char *)text.data;
    while ((list[body.n_addresses] = endpoint_next(&rest)))
        body.n_addresses++;
    body.addresses = list;
    if (peer_address)
        body.peer_address = without_const(peer_address);
    else if (utf8_is_text((const uint8_t *)host, strlen(host)))
        body.host = host;
    return invitation_call(token, REQUEST_OF(USE_INVITATION, use_invitation, &body),
                           task_deadline(task), &task->invocation->has_written, ret,
                           &task->failure);
}

int credentials_request(struct task *task, const struct invitation_token *token,
                        struct marker *marker, const struct subject *identity,
                        const char *peer_address, Response **ret) {
    int r = marker_create(task, marker, identity->kind);

    if (r != 0)
        return r;
    r = use_invitation(task, token, marker->key, identity, peer_address, ret);
    /* Remove the marker only if the token was certainly not used. After any other error, the token
     * may have been used, and a used token works again only with the key in the marker. */
    if (marker->left_by != SETUP_JOIN && (r < 0 || r == ERROR_PERMISSION_DENIED))
        (void)marker_remove(task, marker, identity->kind);
    return r;
}

int credentials_install(struct task *task, const struct marker *marker, enum certificate_kind kind,
                        const Raftkv__V1__UseInvitationResponse *response) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_(trust_deinit) struct trust trust = {0};
    struct failure *failure = &task->failure;
    const char *authority = authority_directory(task->arguments);
    int r = certificate_from_pem(text_bytes(response->certificate), &certificate, failure);

    if (r == 0)
        r = certificates_from_pem(text_bytes(response->authorities), &trust.authorities, failure);
    if (r == 0)
        r = crls_from_pem(text_bytes(response->crl), &trust.crls, failure);
    if (r != 0)
        return in_file("The cluster's response", r, failure);
    r = trust_verify(&trust, certificate, NULL, NULL, NULL);
    if (r != X509_V_OK)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The new certificate is not valid here: %s. Check this machine's clock.",
                           X509_verify_cert_error_string(r));
    if (X509_check_private_key(certificate, marker->key) != 1)
        return failure_set(failure, ERROR_INTERNAL, "The new certificate is for another key.");
    if (kind == CERTIFICATE_NODE) {
        bool is_new = certificate_file_refuse(authority, FILE_AUTHORITY_KEY, NULL) == 0;

        r = authority_install(authority, text_bytes(response->authority_certificate),
                              text_bytes(response->crl), text_bytes(response->authority_key),
                              failure);
        if (r != 0)
            return r;
        if (is_new)
            task_report(task, "Saved a copy of the cluster's CA in %s.", authority);
    }
    /* With --force, replace the user's trusted CAs instead of adding to them, because the existing
     * list may include a stolen CA. */
    if (kind == CERTIFICATE_USER && task->arguments->force) {
        const struct buffer text = {.data = (uint8_t *)response->authorities,
                                    .size = strlen(response->authorities)};

        r = certificate_file_write(marker->directory, FILE_AUTHORITIES, kind, &text, true, failure);
        if (r != 0)
            return r;
    }
    return save(task, marker->directory, kind, marker->key, certificate, &trust);
}

/* ---- renewal ---- */

int credentials_keep_renewed(struct task *task, const char *directory) {
    _cleanup_free_ char *word = NULL;
    _cleanup_free_ char *absolute = realpath(directory, NULL), *unit = NULL;
    struct failure failure;
    int r;

    if (!absolute)
        return task_fail_errno(task, directory);
    local_admin_name_machine(directory);
    unit = renewal_unit_name(absolute);
    r = unit_enable_and_start(unit, true, &failure);
    if (r == 0) {
        task_report(task, "Enabled and started %s, which renews that certificate.", unit);
        return 0;
    }
    if (r != ERROR_NOT_FOUND)
        shortfall("%s", failure.message);
    word = shell_word(absolute);
    task_report(task,
                "To renew the user's certificate while raftkvctl is not used, keep this running: "
                "raftkvctl certificate renew --follow --directory=%s",
                word);
    return 0;
}
