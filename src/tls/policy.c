/* What a struct tls_policy changes about a handshake, and about verifying the other side. */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "base/without_const.h"
#include "tls/etcd_names.h"
#include "tls/private.h"

/* ---- lists ---- */

static bool any_word(const char *list, bool (*test)(const char *word, void *data), void *data) {
    _cleanup_free_ char *copy = xstrdup(list);

    for (char *rest = copy, *word; (word = strsep(&rest, ","));)
        if (test(word, data))
            return true;
    return false;
}

static char *copy_list(const char *list) {
    return list && list[0] ? xstrdup(list) : NULL;
}

struct tls_checks tls_checks_copy(const struct tls_checks *checks) {
    struct tls_checks copy = *checks;

    copy.names = copy_list(checks->names);
    copy.hosts = copy_list(checks->hosts);
    return copy;
}

void tls_checks_deinit(struct tls_checks *checks) {
    free(TAKE(checks->names));
    free(TAKE(checks->hosts));
}

/* ---- the handshake ---- */

/* Whether `word` names this cipher suite. As in Go, the name of a suite with ChaCha20 may omit the
 * hash. */
static bool names_suite(const char *word, void *cipher) {
    const char *name = SSL_CIPHER_standard_name(cipher);
    size_t length = strlen(word);

    return strcmp(name, word) == 0 ||
           (strstr(word, "POLY1305") && strncmp(name, word, length) == 0 &&
            strcmp(name + length, "_SHA256") == 0);
}

/* Returns false if no suite is left. */
static bool restrict_suites(SSL_CTX *context, const char *allowed) {
    STACK_OF(SSL_CIPHER) *ciphers = SSL_CTX_get_ciphers(context);
    _cleanup_free_ char *list = xstrdup("");

    for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
        const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(ciphers, i);
        char *longer;

        if (SSL_CIPHER_get_kx_nid(cipher) != NID_kx_ecdhe ||
            !any_word(allowed, names_suite, without_const(cipher)))
            continue;
        longer = xasprintf("%s:%s", list, SSL_CIPHER_get_name(cipher));
        free(list);
        list = longer;
    }
    return list[0] && SSL_CTX_set_cipher_list(context, list) == 1;
}

int tls_policy_apply(const struct tls_policy *policy, struct tls_credentials *credentials,
                     struct failure *failure) {
    SSL_CTX *context = credentials->context;
    bool has_1_2 = policy->min_version == TLS_VERSION_1_2;
    bool has_1_3 = policy->max_version == TLS_VERSION_1_3;

    if (policy->cipher_suites && policy->cipher_suites[0] &&
        !restrict_suites(context, policy->cipher_suites))
        has_1_2 = false;
    if (!has_1_2 && !has_1_3)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "None of the cipher suites is supported. Allow TLS 1.3, or a suite with "
                           "ECDHE and either AES-GCM or ChaCha20.");
    check(SSL_CTX_set_min_proto_version(context, has_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION) == 1);
    check(SSL_CTX_set_max_proto_version(context, has_1_3 ? 0 : TLS1_2_VERSION) == 1);
    credentials->checks = (struct tls_checks){.like_etcd = true,
                                              .skips_hosts = policy->self_signed,
                                              .names = copy_list(policy->names),
                                              .hosts = copy_list(policy->hosts)};
    return 0;
}

/* ---- verifying ---- */

static bool is_text(const char *word, void *text) {
    return word[0] && strcmp(word, text) == 0;
}

static bool is_valid_for(const char *host, void *certificate) {
    return etcd_is_valid_for(certificate, host);
}

static bool has_revoked_serial(const struct trust *trust, const X509 *certificate) {
    X509_REVOKED *entry;

    for (int i = 0; i < sk_X509_CRL_num(trust->crls); i++)
        if (X509_CRL_get0_by_serial(sk_X509_CRL_value(trust->crls, i), &entry,
                                    X509_get0_serialNumber(certificate)) != 0)
            return true;
    return false;
}

int tls_checks_apply(const struct tls_checks *checks, const struct trust *trust, X509 *certificate,
                     STACK_OF(X509) * presented, struct etcd_purpose purpose, const char *host) {
    _cleanup_free_ char *name = etcd_common_name(certificate);
    int error = etcd_path_verify(trust, certificate, presented, purpose, NULL);

    if (error != X509_V_OK)
        return error;
    if (host && !etcd_is_valid_for(certificate, host))
        return X509_V_ERR_HOSTNAME_MISMATCH;
    if (has_revoked_serial(trust, certificate))
        return X509_V_ERR_CERT_REVOKED;
    for (int i = 0; i < sk_X509_num(presented); i++)
        if (has_revoked_serial(trust, sk_X509_value(presented, i)))
            return X509_V_ERR_CERT_REVOKED;
    if ((checks->names && !any_word(checks->names, is_text, name)) ||
        (checks->hosts && !any_word(checks->hosts, is_valid_for, certificate)))
        return TLS_NOT_ALLOWED;
    return X509_V_OK;
}

static void append_name(struct buffer *names, const ASN1_STRING *name) {
    const uint8_t *text = ASN1_STRING_get0_data(name);
    size_t size = (size_t)ASN1_STRING_length(name);

    for (size_t i = 0; i < size; i++)
        if (text[i] <= ' ' || text[i] > '~' || text[i] == ',')
            return;
    buffer_append(names, text, size);
    buffer_append(names, " ", 1);
}

bool tls_peer_has_address(const struct tls *tls, const char *address, char **ret_names) {
    X509 *certificate = tls_peer_certificate(tls);
    struct buffer names = BUFFER_NULL;
    GENERAL_NAMES *all;
    bool has_any = false;

    if (!certificate || etcd_is_valid_for(certificate, address))
        return true;
    all = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);

        has_any |= name->type == GEN_DNS || name->type == GEN_IPADD;
        if (name->type == GEN_DNS)
            append_name(&names, name->d.dNSName);
    }
    GENERAL_NAMES_free(all);
    ERR_clear_error();
    if (!has_any)
        return true;
    *ret_names = buffer_finish_text(&names);
    return false;
}
