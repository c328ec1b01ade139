/* TLS below gRPC. Not src/tls: etcd 3.4 speaks only TLS 1.2, and wants to be told of HTTP/2. */
#pragma once

#include <openssl/ssl.h>

#include "base/memory.h"
#include "tls/credentials.h"

/* Without an authority, the system's CAs are trusted. CRLs are not used. Returns NULL on failure.
 */
SSL_CTX *grpc_tls_load(const struct tls_files *files, struct failure *failure);
/* The cause of OpenSSL's last failure, which it then forgets. */
const char *grpc_tls_reason(void);
/* Free it with SSL_free(). */
SSL *grpc_tls_new(SSL_CTX *context);
/* Appends what the received bytes say to *plain. Returns 0 or -EPROTO. */
int grpc_tls_receive(SSL *tls, const uint8_t *data, size_t size, struct buffer *plain);
/* Takes what it can out of *plain, and appends what is to be sent to *output. Returns the same. */
int grpc_tls_send(SSL *tls, struct buffer *plain, struct buffer *output);
