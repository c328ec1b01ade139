/* What the files of this folder share. */
#pragma once

#include <openssl/ssl.h>

#include "tls/contents.h"
#include "tls/tls.h"

struct tls_credentials {
    SSL_CTX *context;
    STACK_OF(X509) * chain; /* NULL: no certificate */
    struct trust trust;
    char *certificate_path, *authority_path; /* for messages */
};

/* Copies the common name. `ret` is empty unless there is just one, without NUL, that fits. */
void tls_common_name(X509 *certificate, char ret[static TLS_NAME_MAX + 1]);

/* Returns a context with the settings that all sessions of raftkv share. */
SSL_CTX *tls_context_new(void);

/* The verification callback of every context. */
int tls_verify_handshake(X509_STORE_CTX *context, void *unused);

/* The ALPN callback of every context. */
int tls_select_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                        const unsigned char *offered, unsigned offered_size, void *unused);

struct tls_failure {
    const char *reason; /* NULL: none */
    bool refused;       /* see tls_is_refused() */
};

/* Why the session has just failed; clears OpenSSL's queue of errors. */
struct tls_failure tls_explain(SSL *ssl, enum tls_role role);
/* The reason of tls_explain() for TLS_DIALS_ETCD. */
const char *tls_explain_etcd(const SSL *ssl);
/* The reason for an X509_V_ERR_ code about the other side's certificate. */
const char *tls_explain_certificate(long error, enum tls_role role);
/* Why OpenSSL has just refused one of our own certificates; clears its queue of errors. */
const char *tls_explain_unusable(void);
