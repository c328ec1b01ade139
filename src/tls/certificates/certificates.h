/*
 * certificates: creates, parses and verifies keys, requests, X.509 certificates and CRLs for mutual
 * TLS. It opens no connection, and only files.h opens files. It may use base and OpenSSL's
 * libcrypto.
 *
 * Functions return 0, a positive enum error_code, or a negative errno if OpenSSL itself fails. For
 * both kinds of error, the failure has a message for the user.
 */
#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/wall_clock.h"
#include "tls/certificates/authority.h"

enum certificate_kind {
    CERTIFICATE_OTHER, /* not usable with raftkv */
    CERTIFICATE_AUTHORITY,
    CERTIFICATE_NODE, /* extended key usages serverAuth and clientAuth */
    CERTIFICATE_USER, /* only clientAuth */
};

enum {
    CERTIFICATE_NAME_MAX = 64, /* characters of a common name (RFC 5280, appendix A) */
    CERTIFICATE_DAY = 24 * 3600,
    CERTIFICATE_DAYS_MAX = 36500,
    AUTHORITY_DAYS_DEFAULT = 3650,
    CERTIFICATE_LIFETIME_DEFAULT = 365 * CERTIFICATE_DAY, /* seconds */
    CERTIFICATE_FILE_MAX = 8 * 1024 * 1024,               /* bytes */
};

/* The default name of a CA is this, followed by the date. */
#define AUTHORITY_NAME_PREFIX "raftkv "

/* The subject of a certificate. */
struct subject {
    enum certificate_kind kind;
    char *name;      /* the common name */
    char *addresses; /* of a node: host names and IP addresses, separated by commas; may be NULL */
};

void subject_deinit(struct subject *identity);
/* Whether both have the same name. A node may go by its host name or its member name. */
bool subject_same_name(const struct subject *a, const struct subject *b);

/*
 * Validates the name and a node's addresses, and adds localhost, 127.0.0.1 and ::1 if they are
 * missing. An identity must pass this before it is put into a request or certificate.
 */
[[nodiscard]] int subject_check(struct subject *identity, struct failure *failure);

/* The contents of a certificate or request. */
struct certificate_summary {
    struct subject identity;
    char *issuer;        /* its common name; NULL for a request */
    int64_t from, until; /* seconds since 1970 */
    int64_t dated_back;  /* certificate_start() minus `from` */
    char key_id[33];     /* as certificate_key_id(); empty for a request */
};

void certificate_summary_deinit(struct certificate_summary *summary);
void certificate_summarize(X509 *certificate, struct certificate_summary *ret);
void certificate_summarize_request(const X509_REQ *request, struct certificate_summary *ret);
/* Whether less than a tenth of the certificate's lifetime is left. */
bool certificate_ends_soon(const struct certificate_summary *summary, int64_t now);
/* Returns when the last tenth of `lifetime` starts, for a certificate that expires at `end`. */
int64_t certificate_warn_from(int64_t end, int64_t lifetime);
/* When a renewal is due: after half of the certificate's lifetime, or now if it is not valid
 * yet. */
int64_t certificate_renewal_due(const X509 *certificate, int64_t now);
/* Seconds since 1970; 0 for an invalid time. */
int64_t certificate_seconds(const ASN1_TIME *time);
struct wall_span certificate_validity(const X509 *certificate);
/* When the lifetime began. That is the start of the validity, unless a CA is dated back. */
int64_t certificate_start(const X509 *certificate);
/* Whether the certificate has the extended key usage serverAuth. OpenSSL accepts a certificate
 * without extended key usages for any purpose, which would let its user act as a node. */
bool certificate_is_of_node(X509 *certificate);
bool certificates_contain(const STACK_OF(X509) * list, const X509 *wanted);
bool certificate_is_signed_by(X509 *certificate, const X509 *authority);
/* The CA in the list that has signed the certificate, or NULL. */
X509 *certificates_find_issuer(const STACK_OF(X509) * list, X509 *certificate);
/* The SHA-256 of the certificate's DER form. */
void certificate_fingerprint(const X509 *certificate, uint8_t ret[static 32]);

struct certificate_text {
    char text[CERTIFICATE_NAME_MAX + 1];
};

/* A subject or issuer for a message, with control characters escaped. */
struct certificate_text certificate_label(const X509_NAME *name);
/* Formats a time as in RFC 3339, so the first 10 characters are the date. */
struct certificate_text certificate_time(int64_t seconds);
/* Identifies the certificate's public key for a person: half of its SHA-256 hash, in
 * hexadecimal. */
struct certificate_text certificate_key_id(const X509 *certificate);

/* Fails with InvalidArgument if this machine's clock is certainly wrong, so that anything signed
 * now would have expired once it is corrected. */
[[nodiscard]] int certificate_check_clock(struct failure *failure);

/* Generates an ECDSA key on P-256, which every TLS library supports. */
[[nodiscard]] int certificate_key_new(EVP_PKEY **ret, struct failure *failure);
[[nodiscard]] int certificate_request_new(const struct subject *identity, EVP_PKEY *key,
                                          X509_REQ **ret, struct failure *failure);
/* Verifies the request's signature, and that its key is strong enough. */
[[nodiscard]] int certificate_request_check(X509_REQ *request, struct failure *failure);
/*
 * Creates a certificate for a key, of which only the public part is needed. It expires no later
 * than the CA. If `authority` is NULL, it is a self-signed CA certificate. That is dated back to
 * WALL_CLOCK_EARLIEST, so that it stays valid when a clock that was ahead is corrected.
 */
[[nodiscard]] int certificate_new(const struct subject *identity, EVP_PKEY *key,
                                  const struct authority *authority, unsigned days, X509 **ret,
                                  struct failure *failure);

/* What root's certificate on a member says about its machine; see serial.h. */
struct machine_terms {
    char node[MEMBER_NAME_MAX + 1]; /* stored as the subject's OU; empty in other certificates */
    int64_t since;                  /* stored as its generationQualifier */
};

struct terms {
    int64_t lifetime;   /* seconds */
    bool renewable;     /* nodes renew the certificate at its holder's request */
    bool is_dated_back; /* a CA whose start date does not tell when it was created */
    /* The time of first issue (serial.h). 0: one second after the name's last revocation, which is
     * the later of `last_revocation` and that in the CRLs. */
    int64_t first_issued, last_revocation;
    /* The ID of a user's invitation, stored as the subject's serialNumber; 0: none. */
    uint64_t invitation;
    struct machine_terms machine;
};

#define CERTIFICATE_KEY_REVOKED                                                                  \
    "The certificate for this key has been revoked. Remove tls.key and tls.crt, and create new " \
    "ones."

/* Like certificate_new(), for a node or user. `crls` are the CA's CRLs, and may be NULL. Fails with
 * InvalidArgument if they would reject the new certificate. */
[[nodiscard]] int certificate_issue(const struct subject *identity, EVP_PKEY *key,
                                    const struct authority *authority, STACK_OF(X509_CRL) * crls,
                                    const struct terms *terms, X509 **ret, struct failure *failure);
/* Returns the terms for renewing a certificate. If the certificate does not record its terms, only
 * the lifetime is set. */
struct terms certificate_terms(const X509 *certificate, int64_t lifetime);

/* Signs a copy of a user's certificate that differs only in the machine. It keeps its serial
 * number and its dates, so it escapes no revocation of the user or the key, and needs no clock. */
[[nodiscard]] int certificate_with_machine(const X509 *certificate,
                                           const struct machine_terms *machine,
                                           const struct authority *authority, X509 **ret,
                                           struct failure *failure);

/* What to add to a CRL; see serial.h. All of it is optional. */
struct crl_change {
    STACK_OF(X509) * certificates; /* revokes these, and their renewals if they are renewable */
    /* Revokes all of this holder's certificates that were first issued up to a cutoff. The cutoff
     * is the current time or `issued_until`, whichever is later. */
    const struct subject *holder;
    int64_t issued_until;
    const struct buffer *entries; /* a set of cluster/revoked_set.h */
    /* The cluster enforces these revocations even without a CRL; see crl_entry_local_date(). */
    bool is_replicated;
};

/* Creates a CRL with the entries of `previous` (may be NULL) and those of the change. It is valid
 * for as long as the CA. */
[[nodiscard]] int crl_new(const struct authority *authority, X509_CRL *previous,
                          const struct crl_change *change, X509_CRL **ret, struct failure *failure);

/* Reads to the end of the file. Returns 0 or a negative errno: -EFBIG above CERTIFICATE_FILE_MAX.
 */
[[nodiscard]] int certificate_text_read(int fd, struct buffer *text);
/* Returns `code`. If `code` is not 0, also prefixes the failure's message with `path`. */
[[nodiscard]] int in_file(const char *path, int code, struct failure *failure);

/*
 * These parse the PEM blocks of one kind and skip the others. If there is no such block, the
 * resulting list is empty, or the request is NULL. InvalidArgument: a block is damaged, or the key
 * is missing or encrypted.
 */
[[nodiscard]] int certificates_from_pem(struct bytes text, STACK_OF(X509) * *ret,
                                        struct failure *failure);
[[nodiscard]] int certificate_request_from_pem(struct bytes text, X509_REQ **ret,
                                               struct failure *failure);
[[nodiscard]] int certificate_key_from_pem(struct bytes text, EVP_PKEY **ret,
                                           struct failure *failure);
/* Parses the first certificate, which must exist. */
[[nodiscard]] int certificate_from_pem(struct bytes text, X509 **ret, struct failure *failure);
/* Parses CRLs, and appends them to *list, which may start as NULL. */
[[nodiscard]] int crls_from_pem(struct bytes text, STACK_OF(X509_CRL) * *list,
                                struct failure *failure);
/* Like crls_from_pem(), for a file that must have at least one CRL, and may be in DER format. */
[[nodiscard]] int crls_parse_file(struct bytes text, STACK_OF(X509_CRL) * *list,
                                  struct failure *failure);
/* Like certificates_from_pem(), but skips damaged blocks, as etcd does. Never returns NULL. */
STACK_OF(X509) * certificates_from_damaged_pem(struct bytes text);

/* Append the PEM form. */
void certificate_to_pem(X509 *certificate, struct buffer *buffer);
void certificate_request_to_pem(X509_REQ *request, struct buffer *buffer);
void crl_to_pem(X509_CRL *crl, struct buffer *buffer);
void certificate_key_to_pem(EVP_PKEY *key, struct buffer *buffer);

/* For _cleanup_(). */
void certificate_free(X509 **certificate);
void certificates_free(STACK_OF(X509) * *certificates);
void certificate_request_free(X509_REQ **request);
void certificate_key_free(EVP_PKEY **key);
void crl_free(X509_CRL **crl);
void crls_free(STACK_OF(X509_CRL) * *crls);
