#include "bench/grpc_tls.h"

#include <errno.h>

#include "base/check.h"

enum { RECORD_SIZE = 16 * 1024 };

SSL_CTX *grpc_tls_load(const char *directory) {
    static const uint8_t http2[] = {2, 'h', '2'};
    _cleanup_free_ char *authority = xasprintf("%s/ca.crt", directory);
    _cleanup_free_ char *certificate = xasprintf("%s/tls.crt", directory);
    _cleanup_free_ char *key = xasprintf("%s/tls.key", directory);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());

    check(context && SSL_CTX_set_alpn_protos(context, http2, sizeof http2) == 0);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    if (SSL_CTX_load_verify_file(context, authority) == 1 &&
        SSL_CTX_use_certificate_chain_file(context, certificate) == 1 &&
        SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) == 1)
        return context;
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
