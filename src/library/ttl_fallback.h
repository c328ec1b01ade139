/*
 * ttl_fallback: gets a lease for a put with a TTL, if the node or its leader is older than 0.11.0.
 *
 * A put without a condition renews or grants a lease whose ID is derived from the key and the TTL,
 * as clients of 0.10.0 do. A put with a condition gets a new lease, because it must not prolong the
 * key if the condition is false.
 */
#pragma once

#include "base/error.h"
#include "proto/requests.h"

struct ttl_fallback {
    Raftkv__V1__PutRequest *put;
    uint64_t id;  /* the derived ID that is being tried; 0: the cluster chooses the ID */
    uint64_t end; /* the first ID that is not tried */
    Raftkv__V1__Request step;
    Raftkv__V1__RenewLeasesRequest renew;
    Raftkv__V1__GrantLeaseRequest grant;
    Raftkv__V1__RevokeLeaseRequest revoke;
};

/* Returns the first request to send. `write` must have a put with a TTL, and outlive `fallback`. */
Raftkv__V1__Request *ttl_fallback_begin(struct ttl_fallback *fallback, Raftkv__V1__Request *write);
/* Takes the result of that request, and returns the next one, or NULL at the end. Unless `code` is
 * an error, the write then has a lease in place of its TTL, and can be sent. */
Raftkv__V1__Request *ttl_fallback_next(struct ttl_fallback *fallback, enum error_code code,
                                       const Raftkv__V1__Response *response);
/* Returns the request to send if the write has certainly had no effect, or NULL. */
Raftkv__V1__Request *ttl_fallback_undo(struct ttl_fallback *fallback);
