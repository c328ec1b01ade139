/* revocations: a summary of a node's CRLs, by which the members compare theirs. */
#pragma once

#include "tls/credentials.h"

/*
 * Returns "none", or the number of entries with a hash of them (malloc'd). It depends only on what
 * is revoked, and not on the files that say so. Elements of `sides` may be NULL.
 */
char *tls_summarize_revocations(struct tls_credentials *const *sides, size_t count);
