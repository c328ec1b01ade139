/* A summary of a node's CRLs, by which the members compare theirs. */
#pragma once

enum { CRL_SUMMARY_SIZE = 48 };

/* Each is "none", or the number of entries with a hash of them. */
struct crl_summary {
    char all[CRL_SUMMARY_SIZE];
    /* Without the entries that repeat the cluster's own revocations. */
    char local[CRL_SUMMARY_SIZE];
};
