/* TLS below gRPC. Not src/tls: etcd 3.4 speaks only TLS 1.2, and wants to be told of HTTP/2. */
#pragma once

#include <openssl/ssl.h>

#include "base/memory.h"

/* With ca.crt, tls.crt and tls.key of this directory. NULL: they can't be used. */
SSL_CTX *grpc_tls_load(const char *directory);
/* Free it with SSL_free(). */
SSL *grpc_tls_new(SSL_CTX *context);
/* Appends what the received bytes say to *plain. Returns 0 or -EPROTO. */
int grpc_tls_receive(SSL *tls, const uint8_t *data, size_t size, struct buffer *plain);
/* Takes what it can out of *plain, and appends what is to be sent to *output. Returns the same. */
int grpc_tls_send(SSL *tls, struct buffer *plain, struct buffer *output);
