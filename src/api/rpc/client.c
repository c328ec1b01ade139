/*
 * The state that the calls of one connection share.
 *
 * An HTTP/2 client interleaves its requests, so a thousand large ones would all be incomplete, and
 * in memory, at the same time. They are therefore admitted in order, up to a total size: the window
 * for a large message opens only once there is capacity for all of it. That costs a round trip.
 */
#include "api/rpc/private.h"
#include "net/caller.h"
#include "net/http/limits.h"
#include "net/recheck.h"

enum { RESERVED_MAX = 16 * 1024 * 1024 };

static bool takes_responses(struct flow *flow) {
    return http_client_has_capacity(container_of(flow, struct rpc_client, flow)->http);
}

static void describe(struct service_client *listed, struct client_description *ret) {
    const struct rpc_client *client = container_of(listed, struct rpc_client, listed);
    const struct connection *connection = http_client_connection(client->http);

    ret->interface = "etcd";
    caller_address(connection, ret->address, sizeof ret->address);
    ret->asker = client->latest;
    ret->received = connection->received;
    ret->sent = connection->sent;
}

static void on_revoked(struct service_client *listed) {
    connection_distrust(
        http_client_connection(container_of(listed, struct rpc_client, listed)->http),
        REVOKED_CLIENT_REASON);
}

static void free_client(void *data) {
    struct rpc_client *client = data;

    if (client->release)
        client->release(client->data);
    service_client_close(client->service, &client->listed);
    free(client);
}

struct rpc_client *rpc_client_get(struct http_client *http, struct service *service,
                                  bool plain_passwords) {
    const struct connection *connection = http_client_connection(http);
    struct rpc_client *client = http_client_data(http);

    if (client)
        return client;
    client = xcalloc(1, sizeof *client);
    client->http = http;
    client->service = service;
    service_client_open(service, &client->listed, describe, &client->latest);
    flow_init(&client->flow, takes_responses);
    client->flow.unordered = true;
    list_init(&client->waiting);
    connection_describe(connection, client->asker.address, sizeof client->asker.address);
    client->asker.exposed = !plain_passwords && caller_is_exposed(connection);
    client->asker.objection = caller_objection(connection);
    snprintf(client->asker.user, sizeof client->asker.user, "%s", caller_user(connection));
    client->asker.certificate = caller_certificate_id(connection);
    client->listed.on_revoked = on_revoked;
    service_client_certified(service, &client->listed, &client->asker,
                             caller_certificate(connection));
    http_client_set_data(http, client, free_client);
    return client;
}

static void reserve(struct rpc_call *call) {
    call->reserved = call->expected;
    call->client->reserved += call->reserved;
    http_expect(call->stream, call->expected);
}

bool rpc_client_admit(struct rpc_call *call) {
    if (call->expected <= HTTP_STREAM_WINDOW || call->reserved > 0)
        return true;
    if (call->client->reserved < RESERVED_MAX)
        reserve(call);
    else if (list_empty(&call->waiting_link))
        list_append(&call->client->waiting, &call->waiting_link);
    return call->reserved > 0;
}

void rpc_client_release(struct rpc_call *call) {
    struct rpc_client *client = call->client;
    struct list *link;

    list_remove(&call->waiting_link);
    client->reserved -= call->reserved;
    call->reserved = call->expected = 0;
    while (client->reserved < RESERVED_MAX && (link = list_pop(&client->waiting))) {
        struct rpc_call *next = container_of(link, struct rpc_call, waiting_link);

        reserve(next);
        http_wake(next->stream);
    }
}

const struct asker *rpc_asker(const struct rpc_call *call) {
    return &call->client->asker;
}

struct http_client *rpc_http_client(const struct rpc_call *call) {
    return call->client->http;
}

struct flow *rpc_flow(struct rpc_call *call) {
    return &call->client->flow;
}

struct service_client *rpc_service_client(struct rpc_call *call) {
    return &call->client->listed;
}

void rpc_set_connection_data(struct rpc_call *call, void *data, void (*release)(void *data)) {
    call->client->data = data;
    call->client->release = release;
}

void *rpc_connection_data(const struct rpc_call *call) {
    return call->client->data;
}
