/* The transport over TCP: libraftkv decides whom to ask, and when it is safe to ask again. */
#include <errno.h>

#include "base/check.h"
#include "base/memory.h"
#include "cluster/saved_endpoints.h"
#include "library/internal.h"
#include "proto/copy.h"
#include "raftkvctl/transport/transport.h"

struct tcp_transport {
    struct transport base;
    char *endpoints;
    struct raftkv_client *client; /* NULL until it is needed */
    uint64_t deadline;
    struct login own_login; /* for transport_tcp_new_with() */
};

/* A call that is waited for. */
struct waiter {
    struct tcp_transport *transport;
    Response *response;
    struct failure failure; /* where there is no response */
    bool done;
};

static void take(void *data, Response **response, const struct failure *failure) {
    struct waiter *waiter = data;
    const struct transport *transport = &waiter->transport->base;

    if (!failure && (*response)->body_case == RAFTKV__V1__RESPONSE__BODY_PROGRESS) {
        if (transport->progress)
            transport->progress((*response)->progress);
        return;
    }
    waiter->done = true;
    if (*response)
        waiter->response = message_copy(&(*response)->base);
    else
        waiter->failure = *failure;
}

static bool is_done(const void *data) {
    return ((const struct waiter *)data)->done;
}

int transport_tcp_client(struct transport *base, struct raftkv_client **ret,
                         struct failure *failure) {
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);
    int r = t->client ? 0 : login_new_client(base->login, t->endpoints, &t->client, failure);

    if (r == 0)
        *ret = t->client;
    return r;
}

char *transport_tcp_endpoints(struct transport *base) {
    const struct tcp_transport *t = container_of(base, struct tcp_transport, base);
    char *list = xstrdup(t->endpoints);

    endpoint_list_merge(&list, t->client ? client_known_members(t->client) : NULL);
    return list;
}

uint32_t transport_tcp_round_trip(struct transport *base) {
    const struct tcp_transport *t = container_of(base, struct tcp_transport, base);

    return t->client ? (uint32_t)client_status(t->client).round_trip_ms : 0;
}

void transport_tcp_leave(struct transport *base) {
    const struct tcp_transport *t = container_of(base, struct tcp_transport, base);

    if (t->client)
        client_change_node(t->client);
}

int transport_tcp_result(const struct raftkv_client *client, const struct raftkv_failure *failure,
                         struct failure *ret) {
    failure_set(ret, ERROR_INTERNAL, "%s", failure->message);
    ret->code = (enum error_code)failure->code; /* also one that only newer nodes know */
    ret->fault = client_status(client).fault;
    return client_status(client).reached_node ? failure->code : -EHOSTUNREACH;
}

static void start_call(struct waiter *waiter, Request *request) {
    struct tcp_transport *t = waiter->transport;
    const struct transport *base = &t->base;
    struct raftkv_pending *call;

    request->progress = base->progress != NULL;
    call = client_call_new(t->client, request, (uint32_t)transport_left(t->deadline),
                           (struct receiver){.take = take, .data = waiter});
    call_set_policy(call, base->repeats ? RETRY_ALWAYS : RETRY_IF_SAFE, GIVE_UP_IF_UNAVAILABLE);
    if (base->repeats && request->body_case == RAFTKV__V1__REQUEST__BODY_GRANT_LEASE)
        call_set_harmless(call);
    if (!base->is_strict)
        call_set_patient(call);
    if (base->session)
        session_take(base->session, call);
}

static int finish_call(struct waiter *waiter, Response **ret, struct failure *failure) {
    struct tcp_transport *t = waiter->transport;
    int r = client_wait_until(t->client, is_done, waiter, -1);

    check(r == 0); /* it has descriptors of its own, and no callback */
    t->base.was_repeated |= t->base.repeats && client_status(t->client).was_in_doubt;
    if (waiter->response) {
        *ret = waiter->response;
        return 0;
    }
    *failure = waiter->failure;
    return client_status(t->client).reached_node || failure->outcome_unknown ? (int)failure->code
                                                                             : -EHOSTUNREACH;
}

static int tcp_call_many(struct transport *base, Request requests[], size_t count, Response *ret[],
                         struct failure *failure) {
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);
    _cleanup_free_ struct waiter *waiters = xcalloc(count, sizeof *waiters);
    struct failure ignored;
    int r = transport_tcp_client(base, &t->client, failure);

    if (r < 0)
        return r;
    login_refresh(base->login, t->client);
    for (size_t i = 0; i < count; i++) {
        waiters[i].transport = t;
        start_call(&waiters[i], &requests[i]);
    }
    for (size_t i = 0; i < count; i++) {
        int result = finish_call(&waiters[i], &ret[i], r == 0 ? failure : &ignored);

        r = r ?: result;
    }
    return r;
}

static int tcp_call(struct transport *base, Request *request, Response **ret,
                    struct failure *failure) {
    return tcp_call_many(base, request, 1, ret, failure);
}

static void tcp_set_deadline(struct transport *base, uint64_t deadline) {
    container_of(base, struct tcp_transport, base)->deadline = deadline;
}

static void tcp_free(struct transport *base) {
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);

    raftkv_client_free(t->client);
    free(t->endpoints);
    free(t);
}

struct transport *transport_tcp_new(const char *const *endpoints, size_t count, uint64_t deadline) {
    static const struct transport_operations operations = {
        .call = tcp_call, .call_many = tcp_call_many, .set_deadline = tcp_set_deadline,
        .free = tcp_free};
    struct tcp_transport *t = xcalloc(1, sizeof *t);

    t->base.operations = &operations;
    t->endpoints = endpoints_join(endpoints, count, 0);
    t->deadline = deadline;
    return &t->base;
}

struct transport *transport_tcp_new_with(const char *endpoints, struct tls_choice tls,
                                         uint64_t deadline) {
    struct transport *base = transport_tcp_new(&endpoints, 1, deadline);
    struct tcp_transport *t = container_of(base, struct tcp_transport, base);

    t->own_login.tls = tls;
    base->login = &t->own_login;
    return base;
}

struct transport *transport_tcp_new_local(const char *endpoint, struct tls_choice tls, uint64_t deadline) {
    struct transport *base = transport_tcp_new_with(endpoint, tls, deadline);

    container_of(base, struct tcp_transport, base)->own_login.accepts_replaced = true;
    return base;
}
