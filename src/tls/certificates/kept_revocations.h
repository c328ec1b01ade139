/*
 * kept_revocations: carries revocations from the CRLs of old data into the CRL of the machine's CA.
 * A node enforces that CRL from its start, and passes it on to its cluster. The sets are those of
 * cluster/revoked_set.h.
 */
#pragma once

#include "tls/certificates/certificates.h"

/* Adds the entries of the directory's ca.crl to a set, and leaves it unsorted. If `authority` is
 * not NULL, only its CRLs count. A damaged file is skipped, because damage may be the reason for a
 * restore. */
void revocations_collect(const char *directory, X509 *authority, struct buffer *set);
/* The same for each data directory that a person has renamed to DATA-DIRECTORY.SUFFIX. */
void revocations_collect_renamed(const char *data_directory, X509 *authority, struct buffer *set);
/* Adds a sorted set to the CRL of the CA in `directory`, unless that has all of it. */
[[nodiscard]] int revocations_keep(const char *directory, const struct buffer *set,
                                   struct failure *failure);
