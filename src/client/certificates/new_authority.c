#include "client/certificates/new_authority.h"

#include <glob.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cluster/signer.h"
#include "client/output/notice.h"
#include "config/parser.h"
#include "proto/bytes.h"
#include "tls/certificates/crl.h"
#include "tls/rotation/stages.h"

/* NULL: the directory is not the caller's, or has no certificate that renews itself. */
static X509 *load_own(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;
    struct stat status;

    if (stat(directory, &status) < 0 || status.st_uid != geteuid() || access(directory, W_OK) < 0 ||
        certificate_load(directory, &certificate, &ignored) != 0 ||
        certificate_is_of_node(certificate) || !certificate_terms(certificate, 0).renewable)
        return NULL;
    return TAKE(certificate);
}

/* A revoked key may be in other hands. */
static bool may_recertify(X509 *own, const struct rotation *rotation) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    struct failure ignored;

    if (!certificate_is_signed_by(own, rotation->old) ||
        crls_load(CONFIG_AUTHORITY_DIRECTORY, &crls, &ignored) != 0)
        return false;
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        if (crl_lists(sk_X509_CRL_value(crls, i), own))
            return false;
    return true;
}

static void take_from_node(const char *directory, const char *node) {
    _cleanup_(certificate_free) X509 *own = load_own(directory);
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    struct failure failure;
    int r;

    if (!own || rotation_load(&rotation, node, &failure) != 0 ||
        rotation_stage(&rotation) < STAGE(RENEW) ||
        !(certificate_is_signed_by(own, rotation.new.certificate) || may_recertify(own, &rotation)))
        return;
    r = rotation_recertify(&rotation, directory, CERTIFICATE_USER, &failure);
    if (r == 0 && rotation_stage(&rotation) >= STAGE(DROP))
        r = authorities_remove(directory, CERTIFICATE_USER, rotation.old, &failure);
    if (r != 0)
        warning("Cannot move your certificate to the new CA: %s", failure.message);
}

void new_authority_take_local(const char *directory) {
    _cleanup_free_ char *pattern = certificate_path(CONFIG_DIRECTORY "/*", FILE_ROTATION);
    glob_t found;

    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (!strstr(found.gl_pathv[i], ".former-"))
            take_from_node(directory, dirname(found.gl_pathv[i]));
    globfree(&found);
}

static Response *ask(const char *directory, X509 *own, struct transport *transport) {
    Raftkv__V1__RotateAuthorityRequest body = RAFTKV__V1__ROTATE_AUTHORITY_REQUEST__INIT;
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *trusted = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    uint8_t fingerprint[SIGNER_HASH_SIZE];
    Response *response = NULL;
    struct failure ignored;
    const X509 *issuer;

    if (certificates_load(path, &trusted, &text, &ignored) != 0)
        return NULL;
    issuer = certificates_find_issuer(trusted, own);
    if (issuer) {
        certificate_fingerprint(issuer, fingerprint);
        body.issuer = bytes_field(fingerprint, sizeof fingerprint);
    }
    transport_call_checked(transport, REQUEST_OF(ROTATE_AUTHORITY, rotate_authority, &body),
                           &response, &ignored);
    return response;
}

bool new_authority_ask(const char *directory, struct transport *transport) {
    _cleanup_(certificate_free) X509 *own = load_own(directory), *old = NULL, *new = NULL;
    _cleanup_(response_free) Response *response = own ? ask(directory, own, transport) : NULL;
    const Raftkv__V1__RotateAuthorityResponse *node = response ? response->rotate_authority : NULL;
    struct failure failure;
    bool is_due;
    int r = 0;

    if (!node || node->stage < STAGE(RENEW) ||
        certificate_from_pem(text_bytes(node->old_certificate), &old, &failure) != 0 ||
        certificate_from_pem(text_bytes(node->new_certificate), &new, &failure) != 0)
        return false;
    is_due = node->renews && certificate_is_signed_by(own, old);
    if (!is_due && !certificate_is_signed_by(own, new))
        return false;
    if (node->renews)
        r = authorities_add_one(directory, CERTIFICATE_USER, new, &failure);
    else if (node->stage >= STAGE(DROP))
        r = authorities_remove(directory, CERTIFICATE_USER, old, &failure);
    if (r != 0)
        warning("Cannot follow the replacement of the CA: %s", failure.message);
    return r == 0 && is_due;
}
