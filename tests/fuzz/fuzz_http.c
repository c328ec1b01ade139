/*
 * Fuzzes what a client sends to the etcd port: HTTP/1.1, HTTP/2, gRPC's framing and the gateway.
 * The input's first byte gives the size of each read. When the connection ends, each call has ended
 * exactly once and no memory is counted for it.
 */
#include "api/rpc/rpc.h"
#include "fuzz.h"
#include "kv.pb-c.h"
#include "net/http/private.h"

static size_t open_calls;

static void on_open(struct rpc_call *call) {
    (void)call;
    open_calls++;
}

static void on_cancelled(struct rpc_call *call) {
    (void)call;
    check(open_calls-- > 0);
}

static void on_half_closed(struct rpc_call *call) {
    on_cancelled(call);
    rpc_finish(call);
}

static void serve_page(void *data, struct http_stream *stream) {
    (void)data;
    http_respond_text(stream, 200, http_query_has(stream, "a", "b") ? "yes" : "");
}

static struct http_server *get_server(void) {
    static const struct rpc_method methods[] = {
        {"/u", {"u"}, RPC_UNARY, &etcd__txn_request__descriptor, .message = rpc_reply},
        {"/b",
         {"b"},
         RPC_BIDIRECTIONAL,
         &etcd__txn_request__descriptor,
         .open = on_open,
         .message = rpc_send,
         .half_closed = on_half_closed,
         .cancelled = on_cancelled},
    };
    static struct http_server server;

    if (server.fallback)
        return &server;
    server.port = &server.own_port;
    network_init(&server.port->network, uv_default_loop());
    backpressure_init(&server.port->backpressure, &server.port->network, CLIENT_OUTPUT_TOTAL_MAX);
    list_init(&server.timed);
    http_server_add_page(&server, "/p", serve_page, NULL);
    rpc_server_add(rpc_server_new(&server, NULL, false), methods, 2, NULL);
    return &server;
}

/* The clock stands still, so that an input always takes the same path. */
uint64_t uv_now(const uv_loop_t *loop) {
    (void)loop;
    return 1;
}

int uv_timer_start(uv_timer_t *handle, uv_timer_cb cb, uint64_t timeout, uint64_t repeat) {
    (void)handle, (void)cb, (void)timeout, (void)repeat;
    return 0;
}

static void on_closed(struct connection *connection) {
    (void)connection;
}

/* The connection has no socket, so its output only accumulates. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct connection_events events = {.closed = on_closed};
    struct input input = {data, size};
    uint8_t mode = take_byte(&input);
    struct http_client client = {.server = get_server(),
                                 .protocol = mode & 1 ? &http2_protocol : &http1_protocol};
    struct network *network = &client.server->port->network;

    list_init(&client.streams);
    list_init(&client.waiting);
    connection_init(&client.connection, network, &events, FRAME_NONE, 0);
    client.protocol->start(&client);
    while (client.protocol->flush(&client, SIZE_MAX) && input.size > 0) {
        struct input part = take_part(&input, 1 + (size_t)mode * mode / 16);

        client.protocol->receive(&client, (struct bytes){part.data, part.size});
        http_wake_streams(&client);
    }
    client.protocol->stop(&client);
    account_unref(client.account);
    if (client.release)
        client.release(client.data);
    check(open_calls == 0 && network->held == 0 && list_empty(&client.server->timed));
    check(network->accounts.unidentified.held == 0 && !network->accounts.by_name);
    check(client.connection.owner_output == 0 && client.complete_unsent == 0 &&
          client.pages_open == 0);
    connection_close(&client.connection);
    uv_run(network->loop, UV_RUN_NOWAIT);
    return 0;
}
