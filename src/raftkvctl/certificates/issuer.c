#include "raftkvctl/certificates/issuer.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/check.h"
#include "raftkvctl/certificates/new_authority.h"
#include "raftkvctl/output/notice.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/files.h"

int authority_create(const char *directory, const char *name, unsigned days, bool replace,
                     X509 **ret, struct failure *failure) {
    _cleanup_(subject_deinit) struct subject identity = {.kind = CERTIFICATE_AUTHORITY};
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(secret_buffer_deinit) struct buffer secret = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    identity.name =
        name ? xstrdup(name)
             : xasprintf(AUTHORITY_NAME_PREFIX "%.10s", certificate_time(time(NULL)).text);
    r = subject_check(&identity, failure) ?: certificate_check_clock(failure);
    if (r == 0 && !replace && certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) != 0)
        r = failure_set(failure, ERROR_ALREADY_EXISTS,
                        "%.300s/ca.key already exists, and may be the last copy of that CA's key. "
                        "Move the directory away, or save it before --force replaces it.",
                        directory);
    if (r == 0 && !replace)
        r = certificate_file_refuse(directory, FILE_AUTHORITIES, failure);
    if (r == 0)
        r = certificate_key_new(&authority.key, failure);
    if (r == 0)
        r = certificate_new(&identity, authority.key, NULL,
                            days > 0 ? days : AUTHORITY_DAYS_DEFAULT, &authority.certificate,
                            failure);
    if (r != 0)
        return r;
    certificate_key_to_pem(authority.key, &secret);
    certificate_to_pem(authority.certificate, &text);
    r = certificate_file_write(directory, FILE_AUTHORITY_KEY, identity.kind, &secret, replace,
                               failure);
    if (r == 0)
        r = certificate_file_write(directory, FILE_AUTHORITIES, identity.kind, &text, replace,
                                   failure);
    if (r == 0)
        *ret = TAKE(authority.certificate);
    return r;
}

/* Locks the CA's directory. Without the lock, one of two simultaneous revocations would be lost. */
static int lock_directory(struct issuer *issuer, struct failure *failure) {
    int error;

    issuer->lock = open(issuer->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (issuer->lock >= 0 && flock(issuer->lock, LOCK_EX) == 0)
        return 0;
    error = errno;
    failure_set(failure, ERROR_INTERNAL, "Cannot lock %s: %s.", issuer->directory, strerror(error));
    return -error;
}

/* Loads this CA's CRL. The file may also have the CRL of a CA that was replaced with --force, which
 * is skipped. */
static int load_crl(struct issuer *issuer, struct failure *failure) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    int r = crls_load(issuer->directory, &crls, failure);

    for (int i = 0; r == 0 && i < sk_X509_CRL_num(crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(crls, i);

        if (crl_is_signed_by(crl, issuer->authority.certificate))
            crls_merge(&issuer->trust.crls, crl);
        else if (crl_names_issuer(crl, issuer->authority.certificate))
            r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                            "The CRL in %s has a signature that does not match the CA.",
                            issuer->directory);
    }
    return r;
}

static void load_rotation(struct issuer *issuer) {
    struct rotation *rotation = &issuer->rotation;
    const X509 *own = issuer->authority.certificate;

    new_authority_find_rotation(rotation);
    if (rotation->message && (rotation_stage(rotation) >= STAGE(DROP) ||
                              !(authority_is_same(own, rotation->old) ||
                                authority_is_same(own, rotation->new.certificate))))
        rotation_deinit(rotation);
}

int issuer_open(struct issuer *issuer, const char *directory, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_ISSUED);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    /* Lock before loading, because a rotation replaces the CA under this lock. The error from
     * loading takes precedence, because it explains a missing CA. */
    issuer->directory = directory;
    r = lock_directory(issuer, failure);
    r = authority_load(directory, &issuer->authority, failure) ?: r;
    if (r != 0)
        return r;
    issuer->trust.authorities = sk_X509_new_null();
    check(X509_add_cert(issuer->trust.authorities, issuer->authority.certificate,
                        X509_ADD_FLAG_UP_REF));
    load_rotation(issuer);
    r = load_crl(issuer, failure);
    return r != 0 ? r : certificates_load(path, &issuer->issued, &text, failure);
}

int issuer_open_existing(struct issuer *issuer, const char *directory, struct failure *failure) {
    int r = issuer_open(issuer, directory, failure);

    if (r != ERROR_NOT_FOUND || certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) != 0)
        return r;
    return failure_set(failure, ERROR_NOT_FOUND,
                       "There is no CA in %s. Run this command on a machine that has the CA's key.",
                       directory);
}

void issuer_close(struct issuer *issuer) {
    if (issuer->lock >= 0)
        close(issuer->lock);
    authority_deinit(&issuer->authority);
    rotation_deinit(&issuer->rotation);
    trust_deinit(&issuer->trust);
    certificates_free(&issuer->issued);
}

X509_CRL *issuer_crl(const struct issuer *issuer) {
    return sk_X509_CRL_value(issuer->trust.crls, sk_X509_CRL_num(issuer->trust.crls) - 1);
}

bool issuer_has_signed(const struct issuer *issuer, X509 *certificate) {
    const struct rotation *rotation = &issuer->rotation;

    if (!rotation->message)
        return certificate_is_signed_by(certificate, issuer->authority.certificate);
    return certificate_is_signed_by(certificate, rotation->old) ||
           certificate_is_signed_by(certificate, rotation->new.certificate);
}

static bool is_revoked(const struct issuer *issuer, X509 *certificate) {
    return issuer_crl(issuer) && crl_lists(issuer_crl(issuer), certificate);
}

int issuer_count(const struct issuer *issuer, const EVP_PKEY *key, bool revoked) {
    int count = 0;

    for (int i = 0; i < sk_X509_num(issuer->issued); i++) {
        X509 *certificate = sk_X509_value(issuer->issued, i);
        const EVP_PKEY *other = X509_get0_pubkey(certificate);

        count += key && other && EVP_PKEY_eq(key, other) == 1 &&
                 is_revoked(issuer, certificate) == revoked;
    }
    return count;
}

/* Saves the CA's copies of the certificates that it has issued. A failure causes only a warning, so
 * that a CA on read-only media can sign. */
static void save_issued(const struct issuer *issuer) {
    /* How long the copy of an expired certificate is kept. A link between nodes can outlive its
     * certificate. */
    enum { KEPT_DAYS = 30 };
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int64_t oldest = time(NULL) - (int64_t)KEPT_DAYS * CERTIFICATE_DAY;
    struct failure failure;
    int r;

    for (int i = 0; i < sk_X509_num(issuer->issued); i++) {
        X509 *certificate = sk_X509_value(issuer->issued, i);

        if (certificate_seconds(X509_get0_notAfter(certificate)) > oldest ||
            is_revoked(issuer, certificate))
            certificate_to_pem(certificate, &text);
    }
    if (text.size > CERTIFICATE_FILE_MAX)
        r = failure_set(&failure, ERROR_TOO_LARGE, "issued.crt is full");
    else
        r = certificate_file_write(issuer->directory, FILE_ISSUED, CERTIFICATE_AUTHORITY, &text,
                                   true, &failure);
    if (r != 0)
        notice("The CA cannot record the certificate (%s). Keep a copy in case you "
               "need to revoke it.",
               failure.message);
}

int issuer_sign(struct issuer *issuer, const struct subject *identity, EVP_PKEY *key,
                const struct terms *terms, X509 **ret, struct failure *failure) {
    int r;

    if (issuer_count(issuer, key, true) > 0 && issuer_count(issuer, key, false) == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, CERTIFICATE_KEY_REVOKED);
    r = certificate_issue(identity, key, &issuer->authority, issuer->trust.crls, terms, ret,
                          failure);
    if (r != 0)
        return r;
    check(X509_add_cert(issuer->issued, *ret, X509_ADD_FLAG_UP_REF));
    save_issued(issuer);
    return 0;
}

/* If this CA is being replaced, adds the revocation to the new CA's CRL too. An entry for a name or
 * a key then also matches the certificates that users have obtained from the new CA. */
static int revoke_with_successor(const struct issuer *issuer, const struct crl_change *change,
                                 struct failure *failure) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    const struct authority *new = &issuer->rotation.new;
    _cleanup_(crl_free) X509_CRL *crl = NULL;
    X509_CRL *previous = NULL;
    int r;

    if (!new->certificate || authority_is_same(new->certificate, issuer->authority.certificate))
        return 0;
    r = crls_load(issuer->directory, &crls, failure);
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        if (crl_is_signed_by(sk_X509_CRL_value(crls, i), new->certificate))
            previous = sk_X509_CRL_value(crls, i);
    if (r == 0)
        r = crl_new(new, previous, change, &crl, failure);
    if (r != 0)
        return r;
    crls_merge(&crls, crl);
    return crls_add(issuer->directory, CERTIFICATE_AUTHORITY, crls, failure);
}

int issuer_revoke(struct issuer *issuer, const struct crl_change *change, struct failure *failure) {
    _cleanup_(crl_free) X509_CRL *crl = NULL;
    int r = crl_new(&issuer->authority, issuer_crl(issuer), change, &crl, failure);

    if (r != 0)
        return r;
    crls_merge(&issuer->trust.crls, crl);
    r = crls_add(issuer->directory, CERTIFICATE_AUTHORITY, issuer->trust.crls, failure)
            ?: revoke_with_successor(issuer, change, failure);
    if (r != 0)
        return r;
    check(X509_add_certs(issuer->issued, change->certificates,
                         X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP));
    save_issued(issuer);
    return 0;
}
