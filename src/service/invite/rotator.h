/* What the service needs from the daemon, which owns the TLS files, to replace the CA. */
#pragma once

#include "base/cluster/signer.h"
#include "proto/unpack.h"

struct service;

struct rotator {
    /* Authorizes the rotation, and starts its stage unless that is running or complete. Returns 0,
     * or a positive error code, which may be that of the previous attempt. */
    int (*advance)(struct rotator *rotator, const Raftkv__V1__Rotation *rotation,
                   struct failure *failure);
    /* Fills in all but the users, with borrowed strings. Returns the fingerprint of the new CA if
     * it sets `renews`. */
    void (*describe)(struct rotator *rotator, Raftkv__V1__RotateAuthorityResponse *response,
                     uint8_t ret_fingerprint[SIGNER_HASH_SIZE]);
};

/* It must live as long as the service. */
void service_set_rotator(struct service *service, struct rotator *rotator);
