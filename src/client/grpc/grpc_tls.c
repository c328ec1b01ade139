#include "client/grpc/grpc_tls.h"

#include <errno.h>
#include <openssl/err.h>

#include "base/check.h"

enum { RECORD_SIZE = 16 * 1024 };

const char *grpc_tls_reason(void) {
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

SSL_CTX *grpc_tls_load(const struct tls_files *files, struct failure *failure) {
    static const uint8_t http2[] = {2, 'h', '2'};
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    const char *unusable;

    check(context && SSL_CTX_set_alpn_protos(context, http2, sizeof http2) == 0);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    /* Like Go, accept an intermediate CA as the trust anchor. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    unusable = load_files(context, files);
    if (!unusable)
        return context;
    failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot use %s: %s.", unusable, grpc_tls_reason());
    SSL_CTX_free(context);
    return NULL;
}

SSL *grpc_tls_new(SSL_CTX *context) {
    BIO *input = BIO_new(BIO_s_mem()), *output = BIO_new(BIO_s_mem());
    SSL *tls = SSL_new(context);

    check(tls && input && output);
    SSL_set_bio(tls, input, output);
    SSL_set_connect_state(tls);
    return tls;
}

static int outcome(const SSL *tls, int result) {
    return result > 0 || SSL_get_error(tls, result) == SSL_ERROR_WANT_READ ? 0 : -EPROTO;
}

int grpc_tls_receive(SSL *tls, const uint8_t *data, size_t size, struct buffer *plain) {
    int n;

    check(BIO_write(SSL_get_rbio(tls), data, (int)size) == (int)size);
    while ((n = SSL_read(tls, buffer_reserve(plain, RECORD_SIZE), RECORD_SIZE)) > 0)
        plain->size += (size_t)n;
    return outcome(tls, n);
}

int grpc_tls_send(SSL *tls, struct buffer *plain, struct buffer *output) {
    int n = SSL_do_handshake(tls), r;

    if (n == 1 && plain->size > 0) {
        n = SSL_write(tls, plain->data, (int)plain->size);
        plain->size = 0;
    }
    r = outcome(tls, n);
    while ((n = BIO_read(SSL_get_wbio(tls), buffer_reserve(output, RECORD_SIZE), RECORD_SIZE)) > 0)
        output->size += (size_t)n;
    return r;
}
