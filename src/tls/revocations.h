/* revocations: summarizes a node's CRLs, and adds the revocations from its cluster. */
#pragma once

#include "cluster/crl_summary.h"
#include "base/memory.h"
#include "tls/credentials.h"

/* Prepares new credentials for the summary and for lookups. With long CRLs that is too slow for the
 * event loop, so call it on the thread that has loaded them. */
void tls_index_revocations(struct tls_credentials *credentials);
/* Summarizes the CRLs of all credentials in `sides`, whose elements may be NULL. The result depends
 * only on what is revoked, and not on which files list the revocations. */
struct crl_summary tls_summarize_revocations(struct tls_credentials *const *sides, size_t count);

/* Whether the certificate is from "raftkvctl init", "raftkvctl join" or a node. */
bool tls_has_renewable_certificate(const struct tls_credentials *credentials);
/* Makes new handshakes and rechecks refuse what a sorted set revokes. Returns whether the set
 * differs from the previous one. */
bool tls_set_listed_revocations(struct tls_credentials *credentials, const struct buffer *set);
