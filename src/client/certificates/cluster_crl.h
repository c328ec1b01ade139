/*
 * cluster_crl: copies the revocations that the cluster stores into this machine's CRL file. Members
 * enforce revocations without that file. It is needed after restoring a backup that is older than a
 * revocation.
 */
#pragma once

#include "client/certificates/issuer.h"
#include "proto/unpack.h"

/* Adds the revocations that the cluster stores to the issuer's CRL. `access` is the cluster's list
 * of users, with their revocations. `certificates` may be NULL, or hold copies of revoked
 * certificates, which are added to the CRL too. */
int cluster_crl_write(struct issuer *issuer, const Raftkv__V1__AccessResponse *access,
                      STACK_OF(X509) * certificates, struct failure *failure);
/* Checks that a CRL can list all certificates that the cluster has revoked. Fails with Unsupported
 * if the cluster lacks the serial number of one, because an earlier release has issued it. */
int cluster_crl_check(const Raftkv__V1__AccessResponse *access, struct failure *failure);

/* Call this after a node has refused the certificate in `directory`, which may be NULL. If that is
 * root's admin certificate on a member, it may have been revoked from another machine. In that
 * case, the function copies the cluster's revocations to the local CRL. Root's later commands then
 * see that the certificate is revoked, and work without it. */
void cluster_crl_rescue_root(const char *directory);
