#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include "base/check.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/spare.h"
#include "tls/private.h"
#include "tls/usable.h"

enum { CHAIN_BYTES_MAX = 32 * 1024 }; /* of the other side's certificates */

/* Returns what is damaged in the certificate, or NULL. OpenSSL itself parses these parts only when
 * it needs them. */
static const char *find_damage(X509 *certificate) {
    if (!ASN1_TIME_check(X509_get0_notBefore(certificate)) ||
        !ASN1_TIME_check(X509_get0_notAfter(certificate)))
        return "it has an invalid date";
    if (!X509_get0_pubkey(certificate))
        return "it has an invalid public key";
    if (X509_get_extension_flags(certificate) & EXFLAG_INVALID)
        return "it has an invalid extension";
    return NULL;
}

static int refuse(const char *path, int index, const X509 *certificate, const char *reason,
                  struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%.250s: Certificate number %d ('%s') cannot be used: %s.", path, index + 1,
                       certificate_label(X509_get_subject_name(certificate)).text, reason);
}

static int reject_unverified(X509_STORE_CTX *) {
    return 0;
}

/*
 * Checks the CAs, and adds them to OpenSSL's store. OpenSSL uses the store only to complete our own
 * chain if that lacks intermediate CAs. It does so in each handshake and ignores the verdict, so
 * the store's signature checks are turned off.
 */
static int use_authorities(SSL_CTX *context, STACK_OF(X509) * authorities, const char *path,
                           struct failure *failure) {
    X509_STORE_set_verify(SSL_CTX_get_cert_store(context), reject_unverified);
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *authority = sk_X509_value(authorities, i);
        const char *reason = find_damage(authority);

        if (!reason && X509_check_ca(authority) <= 0)
            reason = "it is not a CA certificate";
        if (!reason && X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority) != 1)
            reason = tls_explain_unusable();
        if (reason)
            return refuse(path, i, authority, reason, failure);
    }
    return 0;
}

static const char *certificate_source(const struct tls_files *files) {
    return files->certificate ?: "the generated certificate";
}

/* Whether the certificate is signed with a weak hash. Not every version of OpenSSL checks this when
 * it loads a certificate. A root is exempt, because nobody relies on its signature. */
static bool has_weak_hash(const SSL_CTX *context, X509 *certificate) {
    enum { BITS_OF_LEVEL_1 = 80 };
    int bits;

    return SSL_CTX_get_security_level(context) > 0 &&
           !(X509_get_extension_flags(certificate) & EXFLAG_SS) &&
           X509_get_signature_info(certificate, NULL, NULL, &bits, NULL) == 1 &&
           bits < BITS_OF_LEVEL_1;
}

static int use_chain(SSL_CTX *context, const struct tls_contents *contents,
                     const struct tls_files *files, struct failure *failure) {
    for (int i = 0; i < sk_X509_num(contents->chain); i++) {
        X509 *certificate = sk_X509_value(contents->chain, i);
        const char *reason = files->policy ? NULL : find_damage(certificate);

        if (!reason && has_weak_hash(context, certificate))
            reason = TLS_WEAK_HASH;
        if (!reason && (i == 0 ? SSL_CTX_use_certificate(context, certificate)
                               : SSL_CTX_add1_chain_cert(context, certificate)) != 1)
            reason = tls_explain_unusable();
        if (reason)
            return refuse(certificate_source(files), i, certificate, reason, failure);
    }
    if (X509_check_private_key(sk_X509_value(contents->chain, 0), contents->key) == 1 &&
        SSL_CTX_use_PrivateKey(context, contents->key) == 1)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The key in %.200s does not belong to the certificate in %.200s.",
                       files->key, certificate_source(files));
}

static bool has_issuer(const struct tls_contents *contents, X509_CRL *crl,
                       bool (*test)(X509_CRL *, X509 *)) {
    return crl_has_issuer(crl, contents->trust.authorities, test) ||
           crl_has_issuer(crl, contents->chain, test);
}

/* Verifies the signatures of the CRLs. A CRL with a bad signature would silently revoke nothing. */
static int check_crls(const struct tls_contents *contents, struct failure *failure) {
    for (int i = 0; i < sk_X509_CRL_num(contents->trust.crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(contents->trust.crls, i);

        if (has_issuer(contents, crl, crl_names_issuer) &&
            !has_issuer(contents, crl, crl_is_signed_by))
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "The CRL of '%s' has a signature that does not match that CA.",
                               certificate_label(X509_CRL_get_issuer(crl)).text);
    }
    return 0;
}

SSL_CTX *tls_context_new(struct failure *failure) {
    SSL_CTX *context = SSL_CTX_new(TLS_method());

    /* Where TLS 1.2 is allowed, it is restricted as for HTTP/2 (RFC 9113, section 9.2). */
    if (!context || SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20") != 1) {
        openssl_fail("set up TLS", failure);
        SSL_CTX_free(context);
        return NULL;
    }
    check(SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1);
    check(SSL_CTX_set_max_proto_version(context, 0) == 1);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    /* Sessions are never resumed, so that every connection's certificate is verified anew. */
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    check(SSL_CTX_set_num_tickets(context, 0) == 1);
    /* An idle connection holds no buffers. */
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_max_cert_list(context, CHAIN_BYTES_MAX);
    SSL_CTX_set_cert_verify_callback(context, tls_verify_handshake, NULL);
    SSL_CTX_set_alpn_select_cb(context, tls_select_protocol, NULL);
    tls_add_extensions(context);
    return context;
}

int tls_credentials_new(struct tls_credentials **ret, const struct tls_contents *contents,
                        const struct tls_files *files, struct failure *failure) {
    _cleanup_(tls_credentials_freep) struct tls_credentials *credentials =
        xcalloc(1, sizeof *credentials);
    int r = 0;

    credentials->context = tls_context_new(failure);
    if (!credentials->context)
        return ERROR_INVALID_ARGUMENT;
    /* etcd trusts every certificate in its CA file, and sends only the chain in its certificate
     * file. It lets the other side decide whether that chain is strong enough. */
    if (files->policy) {
        SSL_CTX_set_security_level(credentials->context, 0);
        if (SSL_CTX_set1_sigalgs_list(credentials->context, TLS_ETCD_SIGNATURES) != 1)
            r = openssl_fail("offer the signature algorithms of etcd", failure);
    } else {
        r = use_authorities(credentials->context, contents->trust.authorities, files->authority,
                            failure);
    }
    if (r == 0 && contents->chain)
        r = use_chain(credentials->context, contents, files, failure);
    if (r == 0)
        r = files->policy ? tls_policy_apply(files->policy, credentials, failure)
                          : check_crls(contents, failure);
    ERR_clear_error();
    if (r != 0)
        return r;
    credentials->trust = trust_copy(&contents->trust);
    credentials->has_system_authorities = !files->authority;
    credentials->authority_path = xstrdup(files->authority ?: "the system's CAs");
    if (contents->chain) {
        credentials->chain = X509_chain_up_ref(contents->chain);
        check(credentials->chain);
        credentials->certificate_path = xstrdup(certificate_source(files));
        credentials->key_path = files->key ? xstrdup(files->key) : NULL;
    }
    *ret = TAKE(credentials);
    return 0;
}

int tls_credentials_load(struct tls_credentials **ret, const struct tls_files *files,
                         struct failure *failure) {
    _cleanup_(tls_contents_deinit) struct tls_contents contents = {0};
    int r = tls_contents_read(&contents, files, failure);

    if (r == 0)
        r = tls_credentials_new(ret, &contents, files, failure);
    if (r == 0 && files->certificate && contents.chain)
        (*ret)->spare = spare_load(files->certificate, sk_X509_value(contents.chain, 0));
    return r;
}

int tls_credentials_load_for_etcd(struct tls_credentials **ret, const struct tls_files *files,
                                  struct failure *failure) {
    static const uint8_t http2[] = {2, 'h', '2'};
    struct tls_files with_policy = *files;
    int r;

    with_policy.policy = &TLS_CLIENT_POLICY;
    r = tls_credentials_load(ret, &with_policy, failure);
    if (r == 0)
        check(SSL_CTX_set_alpn_protos((*ret)->context, http2, sizeof http2) == 0);
    return r;
}

struct tls_credentials *tls_credentials_share(struct tls_credentials *credentials) {
    if (credentials)
        credentials->shares++;
    return credentials;
}

static bool is_readable(const char *path) {
    return faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) == 0;
}

bool tls_credentials_are_readable(const struct tls_credentials *credentials) {
    return (credentials->has_system_authorities || is_readable(credentials->authority_path)) &&
           (!credentials->key_path ||
            (is_readable(credentials->certificate_path) && is_readable(credentials->key_path)));
}

struct tls_credentials *tls_credentials_free(struct tls_credentials *credentials) {
    if (!credentials || credentials->shares-- > 0)
        return NULL;
    SSL_CTX_free(credentials->context);
    certificates_free(&credentials->chain);
    certificate_free(&credentials->spare);
    trust_deinit(&credentials->trust);
    buffer_deinit(&credentials->revocations);
    tls_checks_deinit(&credentials->checks);
    free(credentials->certificate_path);
    free(credentials->key_path);
    free(credentials->authority_path);
    free(credentials);
    return NULL;
}

bool tls_credentials_have_certificate(const struct tls_credentials *credentials) {
    return credentials->chain != NULL;
}

bool tls_credentials_same_chain(const struct tls_credentials *a, const struct tls_credentials *b) {
    if (sk_X509_num(a->chain) != sk_X509_num(b->chain))
        return false;
    for (int i = 0; i < sk_X509_num(a->chain); i++)
        if (X509_cmp(sk_X509_value(a->chain, i), sk_X509_value(b->chain, i)) != 0)
            return false;
    return true;
}
