/*
 * transport: carries requests and watches to a node; this folder has the interface, the login and
 * the TCP implementation. It never interprets a request. May use input (for passwords) and the
 * library.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "proto/requests.h"
#include "raftkvctl/transport/login.h"

typedef Raftkv__V1__Request Request;
typedef Raftkv__V1__Response Response;

struct transport;

struct transport_operations {
    int (*call)(struct transport *transport, Request *request, Response **ret,
                struct failure *failure);
    int (*call_many)(struct transport *transport, Request requests[], size_t count, Response *ret[],
                     struct failure *failure);
    void (*set_deadline)(struct transport *transport, uint64_t deadline);
    void (*free)(struct transport *transport);
};

struct transport {
    const struct transport_operations *operations;
    /* Told how a request comes on that may take long, as often as the node says so. NULL: nobody
     * wants to know. */
    void (*progress)(const Raftkv__V1__Operation *operation);
    const struct login *login;      /* over TCP: who asks; NULL, or without a user: nobody */
    struct raftkv_session *session; /* over TCP: the call in flight is a write of this session */
    bool repeats; /* of the call under way: a write may be sent again, and is then, as a read */
    bool was_repeated; /* see transport_call_again() */
    /* Over TCP, a slow line extends the deadline (call_set_patient()), unless this is set. */
    bool is_strict;
};

/*
 * Over TCP to the first of these endpoints (HOST:PORT, copied) that can be reached. `deadline` is
 * in milliseconds of transport_now() and holds for all calls together.
 */
struct transport *transport_tcp_new(const char *const *endpoints, size_t count, uint64_t deadline);
/* The same for a list, without a login. The paths of the TLS files must outlive the transport. */
struct transport *transport_tcp_new_with(const char *endpoints, struct tls_choice tls,
                                         uint64_t deadline);
/* The same for this machine's node, even if its cluster has been replaced. */
struct transport *transport_tcp_new_local(const char *endpoint, struct tls_choice tls, uint64_t deadline);
/* The endpoints of a TCP transport, followed by the members that it has learned (malloc'd). */
char *transport_tcp_endpoints(struct transport *transport);
/* The libraftkv client of a TCP transport, which keeps owning it. Returns 0 or a negative errno. */
int transport_tcp_client(struct transport *transport, struct raftkv_client **ret,
                         struct failure *failure);
/* The round trip to the node that a TCP transport uses, in milliseconds; 0: not known. */
uint32_t transport_tcp_round_trip(struct transport *transport);
/* Makes a TCP transport send its next call to the next endpoint. */
void transport_tcp_leave(struct transport *transport);
/* Converts a failure that this client has just reported to the result of transport_call(). */
int transport_tcp_result(const struct raftkv_client *client, const struct raftkv_failure *failure,
                         struct failure *ret);

void response_free(Response **response);

static inline enum error_code response_code(const Response *response) {
    return response->error ? (enum error_code)response->error->code : ERROR_OK;
}

/*
 * Sends the request and waits for its answer; sets id and timeout_ms of the request. Returns
 * - 0: the node answered; free with response_free(). Its `error` may
 *   be set, and if not, the body that belongs to the request is.
 * - a positive error_code: the request was sent and there was no answer (ERROR_TIMEOUT,
 *   ERROR_UNAVAILABLE), with outcome_unknown for what may have changed something.
 * - a negative errno: nothing was sent, because nobody could be reached; the message says who.
 */
static inline int transport_call(struct transport *transport, Request *request, Response **ret,
                                 struct failure *failure) {
    return transport->operations->call(transport, request, ret, failure);
}

/*
 * Sends up to TRANSPORT_CALLS_MAX reads without waiting for each response in turn. Returns as
 * transport_call() does for the first one that fails. `ret` must be zeroed, and the caller frees
 * its responses even after a failure.
 */
enum { TRANSPORT_CALLS_MAX = 500 };
static inline int transport_call_many(struct transport *transport, Request requests[], size_t count,
                                      Response *ret[], struct failure *failure) {
    return transport->operations->call_many(transport, requests, count, ret, failure);
}

/*
 * Like transport_call(), until this deadline, for a write that does no harm when it is sent twice:
 * it is sent again while an earlier try may have taken effect and none was
 * answered. It then sets `was_repeated`: the response is the last try's, whose conditions may have
 * failed because an earlier try took effect.
 */
int transport_call_again(struct transport *transport, uint64_t deadline, Request *request,
                         Response **ret, struct failure *failure);

/*
 * Like transport_call(), but an error in the response is returned as a failure too. So 0 means
 * success, and *ret is set only then. `ret` may be NULL.
 */
int transport_call_checked(struct transport *transport, Request *request, Response **ret,
                           struct failure *failure);
/* Requests the status of the node, or with `cluster` of all members. Returns as the above. */
int transport_get_status(struct transport *transport, bool cluster, Response **ret,
                         struct failure *failure);

/* Requests the node's status with a short timeout, and frees the transport. Returns as the above.
 */
enum { TRANSPORT_PROBE_MS = 2000 };
int transport_probe(struct transport *transport, Response **ret);

/* Replaces the deadline, for the calls to come. */
static inline void transport_set_deadline(struct transport *transport, uint64_t deadline) {
    transport->operations->set_deadline(transport, deadline);
}

/* Takes NULL; returns NULL. */
static inline struct transport *transport_free(struct transport *transport) {
    if (transport)
        transport->operations->free(transport);
    return NULL;
}

/* Joins endpoints with commas, starting with `first`. Returns a malloc'd string. */
char *endpoints_join(const char *const *endpoints, size_t count, size_t first);

/* Monotonic milliseconds. */
uint64_t transport_now(void);
/* Milliseconds until the deadline, 0 when it has passed. */
uint64_t transport_left(uint64_t deadline);
