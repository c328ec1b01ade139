/* A summary of a node's CRLs. Members compare these summaries to find out if their CRLs differ. */
#pragma once

enum { CRL_SUMMARY_SIZE = 48 };

/* Each field is either "none", or a text with the number of CRL entries and a hash of them. */
struct crl_summary {
    char all[CRL_SUMMARY_SIZE];
    /* Like `all`, but without the entries that repeat revocations stored in the cluster. */
    char local[CRL_SUMMARY_SIZE];
};
