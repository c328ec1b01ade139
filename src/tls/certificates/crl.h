/* crl: questions about certificate revocation lists (RFC 5280, section 5). */
#pragma once

#include "cluster/certificate_id.h"
#include "tls/certificates/certificates.h"

/* Whether the CRL revokes the certificate: both have the same issuer name, and an entry rejects the
 * certificate (serial.h). */
bool crl_lists(X509_CRL *crl, X509 *certificate);
/* Whether crl_lists() is true for any of the CRLs. The list may be NULL. */
bool crls_list(STACK_OF(X509_CRL) * crls, X509 *certificate);
/* When the certificates of this name were last revoked; 0: never. */
int64_t crl_name_revoked_at(X509_CRL *crl, const struct subject *identity);
/* The latest crl_name_revoked_at() of the CRLs. The list may be NULL. */
int64_t crls_name_revoked_at(STACK_OF(X509_CRL) * crls, const struct subject *identity);
/* The same for root's certificates on the machine of this node. */
int64_t crls_machine_revoked_at(STACK_OF(X509_CRL) * crls, const char *node);
/* Whether the CRL claims to come from this CA, by name and key identifier. */
bool crl_names_issuer(X509_CRL *crl, X509 *authority);
bool crl_is_signed_by(X509_CRL *crl, X509 *authority);
/* Whether any of the CAs passes the test, which is crl_names_issuer() or crl_is_signed_by(). */
bool crl_has_issuer(X509_CRL *crl, STACK_OF(X509) * authorities, bool (*test)(X509_CRL *, X509 *));
/* Whether the list has the CRL `other`, or a newer version of that CRL. */
bool crls_supersede(STACK_OF(X509_CRL) * list, X509_CRL *other);
/* Adds a reference to `crl` to *list, which may be NULL. Of several versions of one CRL, the list
 * keeps only the newest. */
void crls_merge(STACK_OF(X509_CRL) * *list, X509_CRL *crl);

/* Adds the entries with raftkv's own serial numbers to a set, and leaves it unsorted. */
void crl_collect(X509_CRL *crl, struct buffer *set);

/*
 * Returns an entry's local date. Some entries repeat a revocation that the cluster already
 * enforces, and that other members therefore do not need in their CRLs. The local date ignores such
 * revocations: it is the date that the entry would have without them, or 0 if the entry would not
 * exist. It is stored in the entry's invalidity date, which does not affect verification.
 */
int64_t crl_entry_local_date(const X509_REVOKED *entry);
bool crl_entry_set_date(X509_REVOKED *entry, int64_t seconds, int64_t local_seconds);
