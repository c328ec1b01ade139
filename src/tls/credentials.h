/* credentials: the certificate and key of a node or user, and the CAs and CRLs that it uses. */
#pragma once

#include <stdint.h>

#include "base/error.h"

enum {
    TLS_NAME_MAX = 64, /* characters of a common name (RFC 5280) */
    TLS_FOUND_CRLS_MAX = 4,
};

enum tls_version { TLS_VERSION_1_2, TLS_VERSION_1_3 };

/*
 * etcd's rules (EtcdRules=). Certificates are verified as in etcd_path.h. Compared with raftkv's
 * own rules, a certificate needs no extended key usage, a key may be world-readable, the CA file is
 * optional, TLS 1.2 is possible everywhere, and a CRL rejects a serial number of any issuer.
 *
 * The lists are separated by commas. NULL or empty: no restriction.
 */
struct tls_policy {
    bool verifies;          /* verifies the other side; without a CA file, the system's CAs apply */
    bool self_signed;       /* generates its certificate, and does not verify dialled hosts */
    bool needs_private_key; /* refuses a world-readable key file, which etcd accepts */
    const char *names;      /* the other side must have one of these common names */
    const char *hosts;      /* the other side must be valid for one of these hosts */
    const char *cipher_suites; /* for TLS 1.2, by their IANA names */
    enum tls_version min_version, max_version;
};

#define TLS_CLIENT_POLICY \
    ((struct tls_policy){ \
        .verifies = true, .needs_private_key = true, .max_version = TLS_VERSION_1_3})

struct tls_credentials;

struct tls_files {
    const char *certificate; /* followed by its intermediate CAs; NULL: none, and no key */
    const char *key;
    const char *authority; /* one or more CAs, and optionally CRLs */
    const char *crl;       /* may be NULL */
    /* CRLs in default places; each may be NULL. A missing file is not an error, because a rotation
     * may have deleted it since it was found. */
    const char *found_crls[TLS_FOUND_CRLS_MAX];
    const struct tls_policy *policy; /* NULL: raftkv's rules */
    /* The credentials that are being replaced, or NULL. The new credentials take over their CAs and
     * their generated certificate. Used only with a policy. */
    const struct tls_credentials *previous;
};

/*
 * Reads and parses the files. Returns 0, or ERROR_INVALID_ARGUMENT with a failure that names the
 * file and the cause; ERROR_UNAVAILABLE if the cause is a lack of descriptors or memory. A key that
 * every user can read is refused. The more expensive checks are in validate.h, because a client
 * loads its files for each connection.
 */
[[nodiscard]] int tls_credentials_load(struct tls_credentials **ret, const struct tls_files *files,
                                       struct failure *failure);
/*
 * Like tls_credentials_load(), for TLS_DIALS_ETCD, which follows etcd's rules and announces HTTP/2.
 * Without an authority, the system's CAs are trusted.
 */
[[nodiscard]] int tls_credentials_load_for_etcd(struct tls_credentials **ret,
                                                const struct tls_files *files,
                                                struct failure *failure);
/* Adds an owner, which may be in another thread, and must free them too. Accepts NULL. */
struct tls_credentials *tls_credentials_share(struct tls_credentials *credentials);
/* Whether this process could read the files of the CAs, the certificate and the key again. */
bool tls_credentials_are_readable(const struct tls_credentials *credentials);
/* Frees the credentials, without affecting sessions that use them. Accepts NULL, and returns
 * NULL. */
struct tls_credentials *tls_credentials_free(struct tls_credentials *credentials);

/* For _cleanup_(). */
static inline void tls_credentials_freep(struct tls_credentials **credentials) {
    tls_credentials_free(*credentials);
}

bool tls_credentials_have_certificate(const struct tls_credentials *credentials);

/* Whether both present the same certificate with the same intermediate CAs. */
bool tls_credentials_same_chain(const struct tls_credentials *a, const struct tls_credentials *b);
