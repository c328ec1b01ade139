/*
 * renewal: replaces a node's certificate in credentials that are in use. The key and name stay
 * the same, and no address is removed, so open sessions need no attention. Functions return 0 or a
 * positive error code.
 */
#pragma once

#include "tls/certificates/signer.h"
#include "tls/credentials.h"

/* signer_open() with the CAs and CRLs of these credentials. */
[[nodiscard]] int tls_signer_open(struct signer **ret, const char *directory,
                                  const struct tls_credentials *credentials,
                                  struct failure *failure);

/* signer_set_successor() with the CAs and CRLs of these credentials. */
void tls_signer_set_successor(struct signer *signer, const struct authority *new, X509 *old,
                              const struct tls_credentials *credentials);
/* Whether the credentials still trust an earlier CA: one that raftkvctl has created, and that is
 * older than the issuer of their certificate. */
bool tls_trusts_earlier_authority(const struct tls_credentials *credentials);

/* When the certificate should be renewed, in seconds since 1970. */
int64_t tls_renewal_due(const struct tls_credentials *credentials, int64_t now);
/* Renews the certificate, and replaces the contents of `pem` with the new certificate. Unless
 * `host` is NULL, it is added to the certificate's addresses. */
[[nodiscard]] int tls_renew(struct tls_credentials *credentials, const struct signer *signer,
                            const char *host, struct buffer *pem, struct failure *failure);
/* Switches to the certificate in `pem`, which comes from an earlier renewal. Does so only if
 * certificate_is_renewal_of() accepts it as a renewal of the certificate in use. A renewal that is
 * not valid yet replaces only a certificate that is not valid yet either, as with a clock in 1970.
 * Returns whether it has switched. */
bool tls_adopt_renewed(struct tls_credentials *credentials, struct bytes pem);

/* Read and atomically replace tls.crt in a directory. `pem` stays empty if it cannot be read. */
void tls_renewed_read(const char *directory, struct buffer *pem);
[[nodiscard]] int tls_renewed_write(const char *directory, const struct buffer *pem,
                                    struct failure *failure);

/* Whether the directory has a tls.crt that was issued by a node, or by the commands `init` or
 * `join`. */
bool tls_is_renewable(const char *directory);
