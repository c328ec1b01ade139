#include "tls/validate.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "base/address.h"
#include "base/check.h"
#include "tls/certificates/crl.h"
#include "tls/etcd_names.h"
#include "tls/private.h"
#include "tls/usable.h"

static int check_node(const struct tls_credentials *credentials, const char *node,
                      struct failure *failure) {
    X509 *own = sk_X509_value(credentials->chain, 0);
    const char *path = credentials->certificate_path;
    char common_name[TLS_NAME_MAX + 1], name[MEMBER_NAME_MAX + 1];
    struct member_identifier alias;
    bool has_alias;

    tls_common_name(own, common_name);
    if (!member_name_of_certificate(common_name, name))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "%.300s: The certificate must have exactly one common name, that of node %s.", path,
            node);
    alias = member_name_identifier(name);
    has_alias = strcmp(alias.text, name) != 0 && member_name_valid(alias.text);
    if (!member_name_matches_certificate(node, common_name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.200s is the certificate of '%s', and this node is %s. Only a node "
                           "named %s%s%s can use it.",
                           path, common_name, node, name, has_alias ? " or " : "",
                           has_alias ? alias.text : "");
    if (!certificate_is_of_node(own))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "%.300s is not a node certificate: its extended key usage must include serverAuth.",
            path);
    return 0;
}

static int check_user(const struct tls_credentials *credentials, struct failure *failure) {
    char name[TLS_NAME_MAX + 1];

    tls_common_name(sk_X509_value(credentials->chain, 0), name);
    if (name[0])
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%.300s: The certificate must have exactly one common name, that of the "
                       "user. Nodes cannot tell whom this one identifies.",
                       credentials->certificate_path);
}

/* Verifies the signatures of the roots. Path validation ignores them, but a bad one reveals damage
 * to the root's key. */
static int check_roots(const struct tls_credentials *credentials, struct failure *failure) {
    for (int i = 0; i < sk_X509_num(credentials->trust.authorities); i++) {
        X509 *root = sk_X509_value(credentials->trust.authorities, i);

        if (X509_self_signed(root, 0) == 1 && X509_self_signed(root, 1) != 1)
            return failure_set(
                failure, ERROR_INVALID_ARGUMENT,
                "%.300s: Certificate number %d is damaged: its signature is invalid.",
                credentials->authority_path, i + 1);
    }
    return 0;
}

/* Runs a handshake in memory, without verifying certificates. Only a handshake reveals whether TLS
 * 1.3 can use the key and send the chain. */
static int check_handshake(const struct tls_credentials *credentials, struct failure *failure) {
    enum { ROUNDS = 8 };
    SSL *client = SSL_new(credentials->context), *server = SSL_new(credentials->context);
    BIO *client_end, *server_end;
    bool done = false;

    check(client && server && BIO_new_bio_pair(&client_end, 0, &server_end, 0));
    SSL_set_bio(client, client_end, client_end);
    SSL_set_bio(server, server_end, server_end);
    SSL_set_connect_state(client);
    SSL_set_accept_state(server);
    for (int i = 0; i < 2 * ROUNDS && !done; i++) {
        SSL *side = i % 2 == 0 ? client : server;
        int r = SSL_do_handshake(side);

        if (SSL_get_error(side, r) == SSL_ERROR_SSL)
            break;
        done = r == 1;
    }
    /* The certificate plays no part before the server has received a ClientHello. */
    if (!done && SSL_in_before(server))
        openssl_fail("start a TLS handshake", failure);
    else if (!done)
        failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s: The certificate cannot be used: %s.",
                    credentials->certificate_path, tls_explain_unusable());
    SSL_free(client);
    SSL_free(server);
    return done ? 0 : ERROR_INVALID_ARGUMENT;
}

static int check_dates(const char *file, STACK_OF(X509) * path, struct failure *failure) {
    int64_t now = time(NULL);

    for (int i = 0; i < sk_X509_num(path); i++) {
        const X509 *certificate = sk_X509_value(path, i);
        int64_t from = certificate_seconds(X509_get0_notBefore(certificate));
        int64_t until = certificate_seconds(X509_get0_notAfter(certificate));

        if (now < from || now >= until)
            return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.200s: The %s '%s' %s %s.", file,
                               i == 0 ? "certificate" : "issuing CA",
                               certificate_label(X509_get_subject_name(certificate)).text,
                               now < from ? "is not valid before" : "expired at",
                               certificate_time(now < from ? from : until).text);
    }
    return 0;
}

static int check_usages(const char *file, STACK_OF(X509) * path, int purpose,
                        struct failure *failure) {
    bool is_server = purpose == X509_PURPOSE_SSL_SERVER;

    for (int i = 0; i < sk_X509_num(path); i++) {
        X509 *certificate = sk_X509_value(path, i);

        /* All bits are set for a certificate without this extension. */
        if (X509_get_extended_key_usage(certificate) &
            (is_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT))
            continue;
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.200s: The %s '%s' is not valid for %s: its extended key usage must "
                           "include %s.",
                           file, i == 0 ? "certificate" : "issuing CA",
                           certificate_label(X509_get_subject_name(certificate)).text,
                           is_server ? "servers" : "users",
                           is_server ? "serverAuth" : "clientAuth");
    }
    return 0;
}

static enum tls_verdict check_path(const struct tls_credentials *credentials, int purpose,
                                   struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *path = NULL;
    X509_VERIFY_PARAM *parameters = X509_VERIFY_PARAM_new();
    const char *file = credentials->certificate_path;
    int error;

    check(parameters && X509_VERIFY_PARAM_set_purpose(parameters, purpose));
    X509_VERIFY_PARAM_set_auth_level(parameters, SSL_CTX_get_security_level(credentials->context));
    error = trust_verify(&credentials->trust, sk_X509_value(credentials->chain, 0),
                         credentials->chain, parameters, &path);
    X509_VERIFY_PARAM_free(parameters);
    if (error == X509_V_OK)
        return TLS_VALID;
    if (check_dates(file, path, failure) != 0)
        return TLS_OUT_OF_DATE;
    if (error == X509_V_ERR_INVALID_PURPOSE && check_usages(file, path, purpose, failure) != 0)
        return TLS_UNUSABLE;
    if (error == TRUST_UNKNOWN_ISSUER) {
        const X509 *last = sk_X509_value(path, sk_X509_num(path) - 1);

        failure_set(failure, ERROR_INVALID_ARGUMENT,
                    "%.150s: The certificate chain does not lead to a CA in %.150s: the issuer "
                    "'%s' is missing.",
                    file, credentials->authority_path,
                    certificate_label(X509_get_issuer_name(last)).text);
        return TLS_UNTRUSTED;
    }
    failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s: The certificate chain is invalid: %s.",
                file, X509_verify_cert_error_string(error));
    return error == X509_V_ERR_CERT_REVOKED ? TLS_REVOKED : TLS_UNUSABLE;
}

static enum tls_verdict check_addresses(const struct tls_credentials *credentials,
                                        struct failure *failure) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary;

    certificate_summarize(sk_X509_value(credentials->chain, 0), &summary);
    if (summary.identity.addresses[0])
        return TLS_VALID;
    failure_set(failure, ERROR_INVALID_ARGUMENT,
                "%.300s: The certificate has no subject alternative name, so clients reject it.",
                credentials->certificate_path);
    return TLS_NO_ADDRESSES;
}

enum tls_verdict tls_validate(const struct tls_credentials *credentials, const char *node,
                              struct failure *failure) {
    enum tls_verdict verdict;

    if ((node ? check_node(credentials, node, failure) : check_user(credentials, failure)) != 0 ||
        check_roots(credentials, failure) != 0 || check_handshake(credentials, failure) != 0) {
        ERR_clear_error();
        return TLS_UNUSABLE;
    }
    verdict =
        check_path(credentials, node ? X509_PURPOSE_SSL_SERVER : X509_PURPOSE_SSL_CLIENT, failure);
    return verdict == TLS_VALID && node ? check_addresses(credentials, failure) : verdict;
}

/* etcd starts with any certificate that it can load, so no verdict here is TLS_UNUSABLE. */
static enum tls_verdict check_path_like_etcd(const struct tls_credentials *credentials,
                                             struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *path = NULL;
    const char *file = credentials->certificate_path;
    X509 *own = sk_X509_value(credentials->chain, 0);
    struct etcd_purpose purpose = {.is_server = true};
    int error = etcd_path_verify(&credentials->trust, own, credentials->chain, purpose, NULL);

    if (error == X509_V_OK)
        return TLS_VALID;
    purpose.ignores_time = true;
    (void)etcd_path_verify(&credentials->trust, own, credentials->chain, purpose, &path);
    if (check_dates(file, path, failure) != 0)
        return TLS_OUT_OF_DATE;
    failure_set(failure, ERROR_INVALID_ARGUMENT,
                "%.300s: Those who connect to this node will report that %s.", file,
                tls_explain_certificate(error, TLS_DIALS_ETCD));
    if (error == TRUST_UNKNOWN_ISSUER)
        return TLS_UNTRUSTED;
    return error == X509_V_ERR_CERT_REVOKED ? TLS_REVOKED : TLS_REJECTED;
}

enum tls_verdict tls_validate_server(const struct tls_credentials *credentials,
                                     struct failure *failure) {
    enum tls_verdict verdict = TLS_UNUSABLE;

    if (credentials->checks.like_etcd && check_handshake(credentials, failure) == 0)
        verdict = check_path_like_etcd(credentials, failure);
    else if (!credentials->checks.like_etcd && check_roots(credentials, failure) == 0 &&
             check_handshake(credentials, failure) == 0)
        verdict = check_path(credentials, X509_PURPOSE_SSL_SERVER, failure);
    ERR_clear_error();
    return verdict <= TLS_UNTRUSTED ? check_addresses(credentials, failure) : verdict;
}

int tls_validate_host(const struct tls_credentials *credentials, const char *host,
                      struct failure *failure) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
    X509 *own = sk_X509_value(credentials->chain, 0);
    int r = X509_check_ip_asc(own, host, 0);

    if (credentials->checks.like_etcd)
        r = etcd_is_valid_for(own, host);
    else if (r == -2) /* not an IP address */
        r = X509_check_host(own, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL);
    certificate_summarize(own, &summary);
    if (r == 1 || !summary.identity.addresses[0])
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%.150s: The certificate lacks the address %.100s, so clients that connect "
                       "there reject it. It is valid for %.150s.",
                       credentials->certificate_path, host, summary.identity.addresses);
}

/* ---- CRLs ---- */

static bool knows_issuer(const struct tls_credentials *credentials, X509_CRL *crl) {
    return crl_has_issuer(crl, credentials->trust.authorities, crl_names_issuer) ||
           crl_has_issuer(crl, credentials->chain, crl_names_issuer);
}

static void warn_about(const X509_CRL *crl, const char *problem,
                       void (*warn)(const char *message)) {
    _cleanup_free_ char *message =
        xasprintf("The CRL of '%s' %s", certificate_label(X509_CRL_get_issuer(crl)).text, problem);

    warn(message);
}

int tls_review_crls(const struct tls_credentials *credentials,
                    const struct tls_credentials *previous, void (*warn)(const char *message),
                    struct failure *failure) {
    for (int i = 0; i < sk_X509_CRL_num(credentials->trust.crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(credentials->trust.crls, i);

        if (!knows_issuer(credentials, crl))
            warn_about(crl,
                       "comes from a CA that this node does not know. It affects only certificates "
                       "of that CA.",
                       warn);
    }
    for (int i = 0; previous && i < sk_X509_CRL_num(previous->trust.crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(previous->trust.crls, i);
        bool issuer_removed = knows_issuer(previous, crl) && !knows_issuer(credentials, crl);

        if (!issuer_removed && !crls_supersede(credentials->trust.crls, crl))
            return failure_set(
                failure, ERROR_INVALID_ARGUMENT,
                "The CRL of '%s' was removed or replaced by an older one, so revoked "
                "certificates would be accepted again. Put it back, or restart the "
                "node if you want that.",
                certificate_label(X509_CRL_get_issuer(crl)).text);
    }
    return 0;
}
