/* validate: whether others can connect with a set of credentials. Start, reload, --check-config and
 * "raftkvctl certificate install" all use this. */
#pragma once

#include "tls/credentials.h"

/* In order of severity. All verdicts but the last depend on the clock or on the other side's files,
 * so the caller decides between a warning and an error. */
enum tls_verdict {
    TLS_VALID,
    TLS_NO_ADDRESSES, /* nodes can connect, clients cannot */
    TLS_UNTRUSTED,    /* a peer that trusts the same CAs would reject it */
    TLS_REJECTED,     /* under etcd's rules: every peer that verifies it would reject it */
    TLS_REVOKED,
    TLS_OUT_OF_DATE, /* expired, or not valid yet */
    TLS_UNUSABLE,
};

/* Validates credentials that include a certificate. `node` is the name of the node that is to use
 * them, or NULL for a user. Unless they are valid, the failure names the file and the cause. */
enum tls_verdict tls_validate(const struct tls_credentials *credentials, const char *node,
                              struct failure *failure);
/* Like tls_validate(), for a certificate that only clients see. Its name and its issuer do not
 * matter, since clients may trust other CAs than the server does. */
enum tls_verdict tls_validate_server(const struct tls_credentials *credentials,
                                     struct failure *failure);

/* Whether a client that connects to this host name or IP address accepts the certificate's names.
 * Returns 0 or ERROR_INVALID_ARGUMENT. A certificate without any names passes, because
 * tls_validate() reports it as TLS_NO_ADDRESSES. */
[[nodiscard]] int tls_validate_host(const struct tls_credentials *credentials, const char *host,
                                    struct failure *failure);

/* Calls warn() for each CRL whose issuer is unknown. Fails with ERROR_INVALID_ARGUMENT if
 * `credentials` lack a CRL of `previous` (may be NULL), or have only an older version. */
[[nodiscard]] int tls_review_crls(const struct tls_credentials *credentials,
                                  const struct tls_credentials *previous,
                                  void (*warn)(const char *message), struct failure *failure);
