/*
 * signer: implements cluster/signer.h with the CA in a directory. It keeps no record of what
 * it issues.
 *
 * The CA is kept in memory, so that signing needs no disk access.
 */
#pragma once

#include <openssl/types.h>

#include "cluster/signer.h"

struct authority;
struct trust;

/* Loads the CA, which must be one of the trusted ones, and takes its CRLs from `trust`. The caller
 * sets the lifetime. Returns 0 or ERROR_INVALID_ARGUMENT. */
[[nodiscard]] int signer_open(struct signer **ret, const char *directory, const struct trust *trust,
                              struct failure *failure);
/* Whether the directory certainly lacks the CA's key. */
bool signer_key_is_missing(const char *directory);
/* From now on, the signer uses the new CA to renew users' certificates, whether the old or the new
 * CA has issued them. The signer takes its own references. */
void signer_set_successor(struct signer *signer, const struct authority *new, X509 *old,
                          const struct trust *trust);
/* Return the certificate of the signer's CA, and its certificate_key_id(). */
const X509 *signer_authority(const struct signer *signer);
const char *signer_key_id(const struct signer *signer);
/* Accepts NULL, and returns NULL. */
struct signer *signer_free(struct signer *signer);

/* The seconds to wait after a failed renewal. `failures` counts the earlier ones. */
static inline unsigned renewal_retry_seconds(unsigned failures) {
    return failures < 12 ? 1U << failures : 3600;
}

/* Reissues a certificate that this CA has issued, even an expired one, with the same key, name and
 * addresses. `host` is an address to add, or NULL. Fails if the certificate is revoked, or if
 * nothing would change because it already lasts as long as the CA. */
[[nodiscard]] int signer_reissue(const struct signer *signer, X509 *certificate, const char *host,
                                 X509 **ret, struct failure *failure);
/* Whether `renewed` has the key, name and addresses of `own`, and lasts longer or has more
 * addresses. */
bool certificate_is_renewal_of(X509 *renewed, X509 *own);

/* Adds what the signer's CRLs revoke to a set (cluster/revoked_set.h), and sorts that. */
void signer_collect_revoked(const struct signer *signer, struct buffer *set);
/* Replaces the signer's CRL with one that also has these revocations, unless it has them. */
[[nodiscard]] int signer_revoke(struct signer *signer, const struct buffer *set,
                                struct failure *failure);
