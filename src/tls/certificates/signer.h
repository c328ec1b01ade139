/*
 * signer: implements cluster/signer.h with the CA in a directory. It keeps no record of what
 * it issues.
 *
 * The CA is kept in memory, so that signing needs no disk access.
 */
#pragma once

#include <openssl/types.h>

#include "cluster/signer.h"
#include "tls/certificates/authority.h"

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

/* What the signer's CRL files revoke, as a sorted set (cluster/revoked_set.h). */
const struct buffer *signer_revoked_in_files(const struct signer *signer);
/* From now on, the signer respects these revocations too. Its CRL needs signer_order_crl(). */
void signer_revoke(struct signer *signer, const struct buffer *set);

/* All that is needed to sign a CRL. It may outlive the signer. */
struct signer_crl_order {
    struct authority authority;
    X509_CRL *previous; /* may be NULL */
    struct buffer entries;
};

/* Returns false, and leaves *ret alone, if nothing was revoked since the last order. */
bool signer_order_crl(struct signer *signer, struct signer_crl_order *ret);
/* Appends the CRL in PEM format to `ret`, and frees the order's contents. It may run on any thread,
 * and takes about 10 us for each entry. */
[[nodiscard]] int signer_crl_order_run(struct signer_crl_order *order, struct buffer *ret,
                                       struct failure *failure);
/* Replaces the CRL that the signer delivers with certificates. */
void signer_deliver_crl(struct signer *signer, const struct buffer *text);
