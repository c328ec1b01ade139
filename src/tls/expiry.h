/* expiry: when the certificates and CRLs of a set of credentials expire. */
#pragma once

#include "tls/credentials.h"

enum tls_expiring {
    TLS_OWN_CERTIFICATE,
    TLS_ISSUING_CA, /* on the path from the own certificate to its trust anchor */
    TLS_OTHER_CA,
    TLS_CRL,
};

struct tls_expiry {
    enum tls_expiring kind;
    const char *name;       /* of the subject; for a CRL, of the issuer */
    const char *date;       /* `end` as text */
    int64_t warn_from, end; /* seconds since 1970 */
    /* Our own certificate expires together with its issuer, so renewing it would not help. */
    bool ends_with_issuer;
};

/* Whether the credentials have a certificate that is in the last tenth of its lifetime, or past it.
 */
bool tls_certificate_is_overdue(const struct tls_credentials *credentials, int64_t now);

typedef void (*tls_expiry_cb)(void *data, const struct tls_expiry *expiry);

/* Calls visit() for each certificate and CRL. The credentials must include a certificate. */
void tls_visit_expiries(const struct tls_credentials *credentials, tls_expiry_cb visit, void *data);
