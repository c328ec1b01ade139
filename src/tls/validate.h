/* validate: whether others can connect with a set of credentials. Start, reload, --check-config and
 * "raftkvctl certificate install" all use this. */
#pragma once

#include "tls/credentials.h"

/* In order of severity. All verdicts but the last depend on the clock or on the other side's files,
 * so the caller decides between a warning and an error. */
enum tls_verdict {
    TLS_VALID,
    TLS_NO_ADDRESSES, /* nodes can connect, clients cannot */
    TLS_UNTRUSTED,    /* rejected by those who have the same CAs */
    TLS_REJECTED,     /* under etcd's rules: rejected by all who verify it */
    TLS_REVOKED,
    TLS_OUT_OF_DATE, /* expired, or not valid yet */
    TLS_UNUSABLE,
};

/* Validates credentials that include a certificate, for the node with this name or, with NULL, for
 * a user. Unless they are valid, the failure names the file and the cause. */
enum tls_verdict tls_validate(const struct tls_credentials *credentials, const char *node,
                              struct failure *failure);
/* Like tls_validate(), for a certificate that only clients see. Its name and its issuer do not
 * matter, since clients may trust other CAs than the server does. */
enum tls_verdict tls_validate_server(const struct tls_credentials *credentials,
                                     struct failure *failure);

/* Whether a client that connects to this host name or IP address accepts the certificate's names.
 * Returns 0 or ERROR_INVALID_ARGUMENT. A certificate without any names passes, because
 * tls_validate() reports it as TLS_NO_ADDRESSES. */
int tls_validate_host(const struct tls_credentials *credentials, const char *host,
                      struct failure *failure);

/* Calls warn() for each CRL whose issuer is unknown, and for each CRL of `previous` (may be NULL)
 * that is now missing or older. */
void tls_review_crls(const struct tls_credentials *credentials,
                     const struct tls_credentials *previous, void (*warn)(const char *message));
