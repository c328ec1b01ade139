/* revocations: summarizes a node's CRLs. */
#pragma once

#include "base/cluster/crl_summary.h"
#include "tls/credentials.h"

/* The result depends only on what is revoked, and not on the files that say so. Elements of `sides`
 * may be NULL. */
struct crl_summary tls_summarize_revocations(struct tls_credentials *const *sides, size_t count);
