/* revocations: summarizes a node's CRLs. */
#pragma once

#include "base/cluster/crl_summary.h"
#include "tls/credentials.h"

/* Summarizes the CRLs of all credentials in `sides`, whose elements may be NULL. The result depends
 * only on what is revoked, and not on which files list the revocations. */
struct crl_summary tls_summarize_revocations(struct tls_credentials *const *sides, size_t count);
