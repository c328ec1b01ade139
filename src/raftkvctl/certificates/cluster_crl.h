/*
 * cluster_crl: copies the revocations that the cluster stores into the CRL of this machine's CA.
 * Members do not need that. It serves other programs, and restores after a node's disk is lost.
 */
#pragma once

#include "proto/unpack.h"
#include "raftkvctl/certificates/issuer.h"

/* Adds the revocations in the cluster's list of users to the issuer's CRL. `certificates` may be
 * NULL, or hold copies of revoked certificates, which are added too. */
[[nodiscard]] int cluster_crl_write(struct issuer *issuer, const Raftkv__V1__AccessResponse *access,
                                    STACK_OF(X509) * certificates, struct failure *failure);
