/*
 * The table of requests: the properties of each kind of request that nodes and clients must agree
 * on. How a node validates, authorizes and executes a request is up to its handler
 * (src/service/core/feature.h).
 */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

/*
 * These build a request or response that is valid until the end of the enclosing block, and yield a
 * pointer to it. For example:
 * REQUEST_OF(PUT, put, &put), or REQUEST_OF(PUT, put, &put, .timeout_ms = 9).
 */
#define REQUEST_OF(KIND, member, ...)                                                          \
    (&(Raftkv__V1__Request){.base = PROTOBUF_C_MESSAGE_INIT(&raftkv__v1__request__descriptor), \
                            .body_case = RAFTKV__V1__REQUEST__BODY_##KIND,                     \
                            .member = __VA_ARGS__})
#define RESPONSE_OF(KIND, member, ...)                                                           \
    (&(Raftkv__V1__Response){.base = PROTOBUF_C_MESSAGE_INIT(&raftkv__v1__response__descriptor), \
                             .body_case = RAFTKV__V1__RESPONSE__BODY_##KIND,                     \
                             .member = __VA_ARGS__})
#define RESPONSE_OF_ERROR(...) RESPONSE_OF(_NOT_SET, error, __VA_ARGS__)

/* The field numbers of all request bodies are below this. */
enum { REQUEST_BODY_LIMIT = 80 };

struct request_kind {
    const char *name;                      /* in messages, statistics and the journal */
    Raftkv__V1__Response__BodyCase answer; /* the body of a successful response */
    unsigned flags;
};

enum {
    /* Changes the state or the membership. See request_writes(). */
    REQUEST_WRITES = 1 << 0,
    /* Is refused when the disk is full. See request_grows(). */
    REQUEST_GROWS = 1 << 1,
    /* Waits for a leader. See request_needs_leader(). */
    REQUEST_LEADER = 1 << 2,
    /* May take long, and can be listed, awaited and cancelled. */
    REQUEST_OPERATION = 1 << 3,
    /* May be numbered in a session, so that it takes effect at most once. */
    REQUEST_SESSION = 1 << 4,
    /* Writes, but a client may repeat it without harm. */
    REQUEST_REPEATABLE = 1 << 5,
    /* A client does not try another node when the first node is slow to answer, because the request
     * is about that node or is expected to take long. */
    REQUEST_PINNED = 1 << 6,
    /* Is answered for every caller, so it need not wait for a slow login. */
    REQUEST_PUBLIC = 1 << 7,
    /* Changes something without being a log entry itself. It is routed and repeated like a read,
     * but its outcome can be unknown like that of a write. See request_has_effect(). */
    REQUEST_SIDE_EFFECT = 1 << 8,
};

/* Returns NULL for a body that this version does not know. */
const struct request_kind *request_kind(Raftkv__V1__Request__BodyCase body);

/* Returns the request's body, whatever its kind, or NULL. All body pointers are in one union. */
static inline ProtobufCMessage *request_body(const Raftkv__V1__Request *request) {
    return (ProtobufCMessage *)request->put;
}

/* Replaces the body with another of the same kind. */
static inline void request_set_body(Raftkv__V1__Request *request, void *body) {
    request->put = body;
}

/* Returns a deep copy on the heap. The request must have a body and no unknown fields. */
Raftkv__V1__Request *request_duplicate(const Raftkv__V1__Request *request);

/* Whether neither branch of the transaction has a put or a delete. */
bool transaction_only_reads(const Raftkv__V1__TransactionRequest *transaction);
/* Whether the request's kind has REQUEST_WRITES. False for a transaction that only reads. */
bool request_writes(const Raftkv__V1__Request *request);
/* Whether the outcome is unknown if the response is lost: the request writes, has
 * REQUEST_SIDE_EFFECT, advances a rotation of the CA, or cancels an operation. */
bool request_has_effect(const Raftkv__V1__Request *request);
/* Whether the request's kind has REQUEST_GROWS. False for a transaction without a put. */
bool request_grows(const Raftkv__V1__Request *request);
/* Whether the request's kind has REQUEST_LEADER. False for a stale read. */
bool request_needs_leader(const Raftkv__V1__Request *request);
bool request_is_operation(Raftkv__V1__Request__BodyCase body);
bool request_is_public(Raftkv__V1__Request__BodyCase body);
/* Whether the request contains a password or a token. */
bool request_has_password(const Raftkv__V1__Request *request);
/* Whether the request presents an invitation token. */
bool request_has_proof(const Raftkv__V1__Request *request);

/* Whether a client may repeat the request, outside a session, when its outcome is unknown. */
bool request_may_repeat(const Raftkv__V1__Request *request);
/* Whether a client should try another node when the first one is slow to answer. */
bool request_may_move(const Raftkv__V1__Request *request);
/* Whether the request awaits an operation. Its response must then hold the operation's result. */
bool request_awaits(const Raftkv__V1__Request *request);
/* Whether the client allows the request to be delayed until another write is synced to disk. */
bool request_is_deferrable(const Raftkv__V1__Request *request);

/* Whether a successful response has the right body for the request, with all required parts. */
bool response_fits(Raftkv__V1__Request__BodyCase request, bool awaits,
                   const Raftkv__V1__Response *response);
/* Whether any lease was not renewed. If so, *ret names one such lease and the cause. */
bool renewal_has_failed(const Raftkv__V1__RenewLeasesResponse *renewal, struct failure *ret);
/* Whether every event has an item. */
bool changes_fit(const Raftkv__V1__WatchResponse *watch);
