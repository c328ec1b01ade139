/* request: a request that a program is building, before it becomes a call. */
#pragma once

#include "base/arena.h"
#include "library/client.h"

struct raftkv_request {
    Raftkv__V1__Request message;
    union {
        ProtobufCMessage base;
        Raftkv__V1__PutRequest put;
        Raftkv__V1__GetRequest get;
        Raftkv__V1__DeleteRequest delete;
        Raftkv__V1__ListRequest list;
        Raftkv__V1__TransactionRequest transaction;
        Raftkv__V1__WatchRequest watch;
        Raftkv__V1__HistoryRequest history;
        Raftkv__V1__CompactRequest compact;
        Raftkv__V1__RevisionTimeRequest revision_time;
        Raftkv__V1__GrantLeaseRequest grant_lease;
        Raftkv__V1__RenewLeasesRequest renew_leases;
        Raftkv__V1__RevokeLeaseRequest revoke_lease;
        Raftkv__V1__LeasesRequest leases;
        Raftkv__V1__StatusRequest status;
    } body;
    Raftkv__V1__Request *encoded; /* from raftkv_encoded_request(); sent instead of `message` */
    uint32_t timeout_ms;          /* 0 to use the client's timeout */
    size_t size;                  /* of the keys and values that the program has added */
    struct raftkv_session *session;
    struct failure *wrong; /* why the request is invalid (the first error), or NULL */

    /* For a transaction: the list of its operations. They must live as long as this request,
     * because `message` points into them. */
    struct raftkv_request *operations;
    struct raftkv_request *next;
    struct arena memory; /* holds what `message` points to */
    _Alignas(16) uint8_t arena_memory[256];
};

/* Allocates memory that lives as long as the request. */
void *request_alloc(struct raftkv_request *request, size_t size);
ProtobufCBinaryData request_copy(struct raftkv_request *request, struct raftkv_bytes bytes);
/* Makes space for one more pointer or ProtobufCBinaryData in `array`, which has `count` elements
 * and belongs to the request. Returns the array, which may have moved. */
void *request_grow(struct raftkv_request *request, void *array, size_t count);
/* Gives the transaction `request` ownership of `operation`. If the operation is invalid, the
 * transaction becomes invalid with the same error. */
void request_adopt(struct raftkv_request *request, struct raftkv_request *operation);
/* Marks the request as invalid. Only the first message is kept. */
void request_refuse(struct raftkv_request *request, const char *message);
/* Marks the request as invalid because a setter was called on the wrong kind of request. For the
 * error message, `setter` is the function's name without "raftkv_request_", and `of` describes the
 * requests that it applies to. */
void request_refuse_setter(struct raftkv_request *request, const char *setter, const char *of);
