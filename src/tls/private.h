/* What the files of this folder share. */
#pragma once

#include <openssl/ssl.h>

#include "tls/tls.h"

struct tls_credentials {
    SSL_CTX *context;
    char name[TLS_NAME_MAX + 1];
    bool of_node;
    int64_t end;
};

/* The only common name of a certificate, if it is plain text that fits; else ret is empty. */
void tls_common_name(X509 *certificate, char ret[static TLS_NAME_MAX + 1]);

struct tls_failure {
    const char *reason; /* NULL: none */
    bool refused;       /* as tls_is_refused() says */
};

/* Why the session has just failed; clears OpenSSL's queue of errors. */
struct tls_failure tls_explain(SSL *ssl, enum tls_role role);

/* Whether it names serverAuth. OpenSSL takes one that names no usage for all, so that a user who
 * has such a one could be a node. */
bool tls_is_of_node(X509 *certificate);
