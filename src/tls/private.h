/* What the files of this folder share. */
#pragma once

#include <openssl/ssl.h>

#include "tls/contents.h"
#include "tls/etcd_path.h"
#include "tls/tls.h"

/* The signatures that Go accepts in a handshake. */
#define TLS_ETCD_SIGNATURES                                                                   \
    "ECDSA+SHA256:ECDSA+SHA384:ECDSA+SHA512:ed25519:rsa_pss_rsae_sha256:rsa_pss_rsae_sha384:" \
    "rsa_pss_rsae_sha512:RSA+SHA256:RSA+SHA384:RSA+SHA512"

/* A policy's `names` or `hosts` do not allow the certificate. */
enum { TLS_NOT_ALLOWED = X509_V_ERR_CERT_REJECTED };

/* What a policy changes about verifying the other side. All zero: raftkv's rules. */
struct tls_checks {
    bool like_etcd;
    bool skips_hosts;    /* a dialled host is not verified at all */
    char *names, *hosts; /* NULL: any */
};

struct tls_checks tls_checks_copy(const struct tls_checks *checks);
void tls_checks_deinit(struct tls_checks *checks);
/* Applies a policy's TLS versions, cipher suites, and allowed names and hosts to new
 * credentials. */
[[nodiscard]] int tls_policy_apply(const struct tls_policy *policy,
                                   struct tls_credentials *credentials, struct failure *failure);
/* Verifies a certificate by etcd's rules. `host` is the one that was dialled, or NULL. Returns a
 * code as etcd_path_verify() does. */
[[nodiscard]] int tls_checks_apply(const struct tls_checks *checks, const struct trust *trust,
                                   X509 *certificate, STACK_OF(X509) * presented,
                                   struct etcd_purpose purpose, const char *host);

struct tls_credentials {
    SSL_CTX *context;
    STACK_OF(X509) * chain; /* NULL: no certificate */
    X509 *spare;            /* see certificates/spare.h; may be NULL */
    struct trust trust;
    struct buffer revocations; /* from tls_index_revocations() */
    bool has_system_authorities;
    struct tls_checks checks;
    char *certificate_path, *authority_path; /* for messages */
    char *key_path;                          /* NULL: no key was read from a file */
    _Atomic unsigned shares;                 /* the owners besides the first */
};

/* Copies the certificate's common name. `ret` is empty if there is not exactly one common name, or
 * if that name is too long or contains a NUL. */
void tls_common_name(X509 *certificate, char ret[static TLS_NAME_MAX + 1]);

/* Returns a context with the settings that all sessions of raftkv share, or NULL if OpenSSL's
 * configuration allows none. */
SSL_CTX *tls_context_new(struct failure *failure);

/* The verification callback of every context. */
[[nodiscard]] int tls_verify_handshake(X509_STORE_CTX *context, void *unused);

/* The ALPN callback of every context. */
[[nodiscard]] int tls_select_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                                      const unsigned char *offered, unsigned offered_size,
                                      void *unused);
/* Registers raftkv's own extensions of the ClientHello. */
void tls_add_extensions(SSL_CTX *context);

struct tls_failure {
    const char *reason; /* NULL: none */
    enum connect_fault fault;
};

/* Why the session has just failed; clears OpenSSL's queue of errors. */
struct tls_failure tls_explain(SSL *ssl, enum tls_role role);
/* The reason for an X509_V_ERR_ or PATH_ code about the other side's certificate. */
const char *tls_explain_certificate(long error, enum tls_role role);
/* Why OpenSSL has just refused one of our own certificates; clears its queue of errors. */
const char *tls_explain_unusable(void);
/* Why a session fails before it has sent its ClientHello. */
#define TLS_NO_HELLO                                                                              \
    "OpenSSL's configuration on this machine leaves no usable protocol version, cipher suite or " \
    "group"
#define TLS_WEAK_HASH "it relies on a signature with a weak hash, such as SHA-1"
