/* What differs when the other side is etcd: OpenSSL's own checks and error texts apply. */
#include <openssl/err.h>

#include "base/check.h"
#include "tls/private.h"

static const char *take_error(void) {
    unsigned long error = ERR_get_error();

    ERR_clear_error();
    if (ERR_SYSTEM_ERROR(error))
        return strerror(ERR_GET_REASON(error));
    return ERR_reason_error_string(error) ?: "unknown error";
}

/* Returns the file that cannot be used, or NULL. */
static const char *load_files(SSL_CTX *context, const struct tls_files *files) {
    if (!files->authority)
        SSL_CTX_set_default_verify_paths(context);
    else if (SSL_CTX_load_verify_file(context, files->authority) != 1)
        return files->authority;
    if (!files->certificate)
        return NULL;
    if (SSL_CTX_use_certificate_chain_file(context, files->certificate) != 1)
        return files->certificate;
    if (SSL_CTX_use_PrivateKey_file(context, files->key, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(context) != 1)
        return files->key;
    return NULL;
}

int tls_credentials_load_for_etcd(struct tls_credentials **ret, const struct tls_files *files,
                                  struct failure *failure) {
    static const uint8_t http2[] = {2, 'h', '2'};
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    const char *unusable;

    check(context && SSL_CTX_set_alpn_protos(context, http2, sizeof http2) == 0);
    /* Like Go, accept an intermediate CA as the trust anchor. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    unusable = load_files(context, files);
    if (unusable) {
        const char *reason = take_error();

        SSL_CTX_free(context);
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot use %s: %s.", unusable, reason);
    }
    *ret = xcalloc(1, sizeof **ret);
    (*ret)->context = context;
    return 0;
}

const char *tls_explain_etcd(const SSL *ssl) {
    long verdict = SSL_get_verify_result(ssl);
    const char *reason = take_error();

    return verdict == X509_V_OK ? reason : X509_verify_cert_error_string(verdict);
}
