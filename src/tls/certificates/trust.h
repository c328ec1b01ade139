/* trust: the decision whether a certificate is accepted. */
#pragma once

#include "tls/certificates/certificates.h"

struct trust {
    STACK_OF(X509) * authorities;
    STACK_OF(X509_CRL) * crls; /* may be NULL */
    struct trust_list *list;   /* see trust_listed(); may be NULL */
};

/* The copy shares the certificates, the CRLs and the list, which are reference counted. */
struct trust trust_copy(const struct trust *trust);
void trust_deinit(struct trust *trust);
/* On a node: the revocations from its cluster, as a sorted set. Earlier copies keep their set. */
const struct buffer *trust_listed(const struct trust *trust);
void trust_set_listed(struct trust *trust, const struct buffer *set);

/*
 * Verifies that a certificate leads to one of the CAs, through `intermediates` if necessary, and
 * that nothing on that path is revoked. A CA need not be self-signed. Returns X509_V_OK or another
 * X509_V_ERR_ code; if the certificate leads to none of the CAs, the code is always
 * TRUST_UNKNOWN_ISSUER.
 *
 * `parameters` and `ret_path` may be NULL. *ret_path is set even on failure, to the part of the
 * path that was built.
 */
[[nodiscard]] int trust_verify(const struct trust *trust, X509 *certificate,
                               STACK_OF(X509) * intermediates, const X509_VERIFY_PARAM *parameters,
                               STACK_OF(X509) * *ret_path);

/* Whether a CRL lists a certificate of this verified path. */
bool trust_revokes(const struct trust *trust, STACK_OF(X509) * path);

enum { TRUST_UNKNOWN_ISSUER = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY };
