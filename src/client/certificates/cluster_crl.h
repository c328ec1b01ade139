/*
 * cluster_crl: repeats the cluster's revocations in this machine's CRL. Members do not need that,
 * but releases before 0.7.0 do, and so does the restore of a backup that predates a revocation.
 */
#pragma once

#include "client/certificates/issuer.h"
#include "proto/unpack.h"

/* `certificates` are further ones that those revocations cover, or NULL. */
int cluster_crl_write(struct issuer *issuer, const Raftkv__V1__AccessResponse *access,
                      STACK_OF(X509) * certificates, struct failure *failure);
/* Fails if there is a revocation that no CRL can express. */
int cluster_crl_check(const Raftkv__V1__AccessResponse *access, struct failure *failure);

/* Call it after the certificate in this directory (may be NULL) was refused. If it is root's on a
 * member, and was revoked on another machine, this updates the CRL, so that root works without it.
 */
void cluster_crl_rescue_root(const char *directory);
