/*
 * etcd_path: verifies a certificate as etcd does, by the rules of Go's crypto/x509.
 *
 * OpenSSL's verification cannot be configured to do that. It picks one issuer by names and key
 * identifiers and gives up if that fails, whereas Go tries the key of each CA with the issuer's
 * name. Go also ignores the key usage of the certificate itself, and knows fewer algorithms and
 * extensions.
 */
#pragma once

#include "tls/certificates/trust.h"

/* Causes for which OpenSSL has no X509_V_ERR_ code, or only an ambiguous one. */
enum {
    PATH_MALFORMED = 1000,
    PATH_UNKNOWN_EXTENSION,
    PATH_UNSUPPORTED_KEY,
    PATH_UNSUPPORTED_SIGNATURE,
    PATH_NOT_FOR_SERVERS,
    PATH_ISSUER_OUT_OF_DATE,
    PATH_ISSUER_IS_NO_CA,
    PATH_ISSUER_HAS_OTHER_USAGE,
    PATH_NAME_NOT_PERMITTED,
    PATH_POLICY_MISSING,
    PATH_TOO_LONG,
};

struct etcd_purpose {
    bool is_server; /* otherwise a client */
    bool ignores_time;
};

/* Like trust_verify(), but may also return a PATH_ code. `presented` may be NULL. After a failure,
 * *ret_path has only the certificate. */
[[nodiscard]] int etcd_path_verify(const struct trust *trust, X509 *certificate,
                                   STACK_OF(X509) * presented, struct etcd_purpose purpose,
                                   STACK_OF(X509) * *ret_path);
