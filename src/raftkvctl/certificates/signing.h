/*
 * signing: signs a certificate with this machine's CA, outside a node. A user's new certificate
 * must follow that user's last revocation (tls/certificates/serial.h), so the cluster is asked for
 * it.
 */
#pragma once

#include "raftkvctl/certificates/issuer.h"

/* Does issuer_open() for the CA in `authority`, and then issuer_sign(). Warns if the cluster cannot
 * be asked. Call issuer_close() afterwards, even after a failure. */
[[nodiscard]] int sign_after_revocations(struct issuer *issuer, const char *authority,
                                         const struct subject *identity, EVP_PKEY *key,
                                         struct terms terms, X509 **ret, struct failure *failure);
