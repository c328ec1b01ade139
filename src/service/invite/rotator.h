/* What the service needs from the daemon, which owns the TLS files, to replace the CA. */
#pragma once

#include "cluster/signer.h"
#include "base/list.h"
#include "proto/unpack.h"

struct service;

/* The two CAs of a rotation. */
struct rotation_issuers {
    uint64_t old, new; /* as client_certificate.issuer */
    const uint8_t *new_fingerprint;
};

struct rotator {
    /* Authorizes the rotation, and starts its stage unless that is running or complete. Returns 0,
     * or a positive error code, which may be that of the previous attempt. */
    int (*advance)(struct rotator *rotator, const Raftkv__V1__Rotation *rotation,
                   struct failure *failure);
    /* Starts to read the TLS files that a stage would reload, without using them. The daemon calls
     * service_finish_preview() later. Only one preview runs at a time. */
    void (*start_preview)(struct rotator *rotator);
    /* Adds the CRLs of the previewed files to the result of describe(), and corrects that result if
     * the files cannot be loaded or lack the CA's key. A node without a signer needs no preview,
     * and reports the CRLs in use. */
    void (*add_preview)(struct rotator *rotator, Raftkv__V1__RotateAuthorityResponse *response);
    /* Fills in the response, except for its users and machines. The strings are not copied. Sets
     * *ret_issuers if there is a rotation. */
    void (*describe)(struct rotator *rotator, Raftkv__V1__RotateAuthorityResponse *response,
                     struct rotation_issuers *ret_issuers);

    /* Private to the service. */
    bool preview_runs;
    struct list previewing; /* the calls that the running preview answers */
    struct list waiting;    /* calls that need a new preview, because the files may have changed */
};

/* The rotator must live as long as the service. */
void service_set_rotator(struct service *service, struct rotator *rotator);
void service_finish_preview(struct service *service);
