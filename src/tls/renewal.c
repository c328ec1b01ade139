#include "tls/renewal.h"

#include <fnmatch.h>
#include <openssl/err.h>

#include "base/check.h"
#include "tls/certificates/files.h"
#include "tls/private.h"

int tls_signer_open(struct signer **ret, const char *directory,
                    const struct tls_credentials *credentials, struct failure *failure) {
    return signer_open(ret, directory, &credentials->trust, failure);
}

void tls_signer_set_successor(struct signer *signer, const struct authority *new, X509 *old,
                              const struct tls_credentials *credentials) {
    signer_set_successor(signer, new, old, &credentials->trust);
}

static X509 *own_certificate(const struct tls_credentials *credentials) {
    return sk_X509_value(credentials->chain, 0);
}

int64_t tls_renewal_due(const struct tls_credentials *credentials, int64_t now) {
    return certificate_renewal_due(own_certificate(credentials), now);
}

/* Takes ownership of `certificate`. Each session has its own reference to the certificate that it
 * started with. */
static void use_certificate(struct tls_credentials *credentials, X509 *certificate) {
    check(SSL_CTX_use_certificate(credentials->context, certificate) == 1);
    X509_free(own_certificate(credentials));
    check(sk_X509_set(credentials->chain, 0, certificate));
}

int tls_renew(struct tls_credentials *credentials, const struct signer *signer, const char *host,
              struct buffer *pem, struct failure *failure) {
    X509 *renewed;
    int r = signer_reissue(signer, own_certificate(credentials), host, &renewed, failure);

    if (r != 0)
        return r;
    pem->size = 0;
    certificate_to_pem(renewed, pem);
    use_certificate(credentials, renewed);
    return 0;
}

/* A CA that the operator has created may be trusted for other reasons, so only CAs with raftkv's
 * default names count. */
bool tls_trusts_earlier_authority(const struct tls_credentials *credentials) {
    const STACK_OF(X509) *trusted = credentials->trust.authorities;
    const X509 *issuer = certificates_find_issuer(trusted, own_certificate(credentials));

    for (int i = 0; issuer && i < sk_X509_num(trusted); i++) {
        X509 *other = sk_X509_value(trusted, i);
        char name[TLS_NAME_MAX + 1];

        tls_common_name(other, name);
        if (X509_cmp(other, issuer) != 0 &&
            fnmatch(AUTHORITY_NAME_PREFIX "[0-9]*-[0-9]*", name, 0) == 0 &&
            authority_created_at(other) <= authority_created_at(issuer))
            return true;
    }
    return false;
}

bool tls_adopt_renewed(struct tls_credentials *credentials, struct bytes pem) {
    _cleanup_(certificate_free) X509 *renewed = NULL;
    X509 *own = own_certificate(credentials), *issuer;
    int64_t now = time(NULL);
    struct failure ignored;
    bool adopted;

    if (pem.size == 0 || certificate_from_pem(pem, &renewed, &ignored) != 0)
        return false;
    issuer = certificates_find_issuer(credentials->trust.authorities, renewed);
    adopted = issuer && issuer == certificates_find_issuer(credentials->trust.authorities, own) &&
              (certificate_validity(renewed).from <= now || now < certificate_validity(own).from) &&
              certificate_is_renewal_of(renewed, own);
    ERR_clear_error();
    if (adopted)
        use_certificate(credentials, TAKE(renewed));
    return adopted;
}

void tls_renewed_read(const char *directory, struct buffer *pem) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CERTIFICATE);

    if (tls_read_file(path, false, pem, NULL) != 0)
        buffer_deinit(pem);
}

int tls_renewed_write(const char *directory, const struct buffer *pem, struct failure *failure) {
    int r =
        certificate_file_write(directory, FILE_CERTIFICATE, CERTIFICATE_NODE, pem, true, failure);

    return r != 0 ? ERROR_INTERNAL : 0;
}

bool tls_is_renewable(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return certificate_load(directory, &certificate, &ignored) == 0 &&
           certificate_terms(certificate, 0).renewable;
}
