/*
 * The HTTP server and the RPC layer with simple methods and no node, for test_http.py and
 * test_rpc.py: rpc-server ADDRESS [timeout_ms=N] [output_limit=N] [input_limit=N]
 *
 * SIGUSR1 continues the calls that wait, SIGUSR2 drains the server, and SIGTERM closes it.
 */
#include <signal.h>
#include <stdio.h>

#include "api/rpc/rpc.h"
#include "base/check.h"
#include "base/without_const.h"
#include "kv.pb-c.h"
#include "net/http/private.h"

struct task {
    struct list link;
    struct rpc_call *call;
    int64_t pieces_left;
};

static struct http_server *http;
static struct list tasks;
static uv_signal_t signals[3];
static uint8_t zeros[64 * 1024];
static Etcd__KeyValue large = ETCD__KEY_VALUE__INIT, empty = ETCD__KEY_VALUE__INIT;
static size_t unsent_peak;

static void remember(struct rpc_call *call) {
    struct task *task = arena_take(rpc_arena(call), sizeof *task);

    *task = (struct task){.call = call};
    list_append(&tasks, &task->link);
    rpc_set_data(call, task);
}

static void forget(struct rpc_call *call) {
    list_remove(&((struct task *)rpc_data(call))->link);
}

static void finish(struct rpc_call *call) {
    forget(call);
    rpc_finish(call);
}

static void hold(struct rpc_call *call, const ProtobufCMessage *request) {
    (void)request;
    remember(call);
}

static void fail(struct rpc_call *call, const ProtobufCMessage *request) {
    if (rpc_method(call)->kind != RPC_UNARY)
        rpc_send(call, request);
    rpc_fail(call, RPC_NOT_FOUND, "100% \"gone\"\n\xc3\xa9");
}

/* Fails the call, using the request's field `version` as the status code. */
static void fail_with(struct rpc_call *call, const ProtobufCMessage *request) {
    rpc_fail(call, (enum rpc_code)((const Etcd__KeyValue *)request)->version, "failed");
}

static void tell_metadata(struct rpc_call *call, const ProtobufCMessage *request) {
    const char *token = rpc_metadata(call, "token") ?: "";
    Etcd__KeyValue response = empty;

    (void)request;
    response.key = (ProtobufCBinaryData){strlen(token), without_const(token)};
    response.version = (int64_t)rpc_timeout_ms(call);
    rpc_reply(call, &response.base);
}

/* Echoes each request, and pauses the call after a request that has a lease. */
static void chat(struct rpc_call *call, const ProtobufCMessage *request) {
    rpc_send(call, request);
    if (((const Etcd__KeyValue *)request)->lease)
        rpc_pause(call);
}

static void flood(struct rpc_call *call) {
    while (rpc_has_capacity(call))
        rpc_send(call, &large.base);
}

static void start_flood(struct rpc_call *call, const ProtobufCMessage *request) {
    hold(call, request);
    flood(call);
}

static Etcd__RangeResponse make_piece(bool last) {
    static Etcd__KeyValue *kvs[] = {&large};
    Etcd__RangeResponse piece = ETCD__RANGE_RESPONSE__INIT;

    piece.kvs = kvs;
    piece.n_kvs = !last;
    piece.more = last;
    return piece;
}

static void send_pieces(struct rpc_call *call) {
    struct task *task = rpc_data(call);

    while (rpc_has_capacity(call)) {
        Etcd__RangeResponse piece = make_piece(task->pieces_left-- == 0);

        rpc_send_piece(call, &piece.base, piece.more);
        if (network_unsent(&http->port->network) > unsent_peak)
            unsent_peak = network_unsent(&http->port->network);
        if (piece.more) {
            finish(call);
            return;
        }
    }
}

/* Sends a response in as many pieces as the request's field `version` says. If the request has a
 * lease, the call fails instead. */
static void start_pieces(struct rpc_call *call, const ProtobufCMessage *message) {
    const Etcd__KeyValue *request = (const Etcd__KeyValue *)message;
    Etcd__RangeResponse piece = make_piece(false), last = make_piece(true);

    rpc_begin_pieces(call,
                     (size_t)request->version * protobuf_c_message_get_packed_size(&piece.base) +
                         protobuf_c_message_get_packed_size(&last.base));
    if (request->lease) {
        rpc_send_piece(call, &piece.base, false);
        rpc_fail(call, RPC_UNAVAILABLE, "failed");
        return;
    }
    remember(call);
    ((struct task *)rpc_data(call))->pieces_left = request->version;
    send_pieces(call);
}

#define METHOD(name, kind, ...) \
    {"/test/" name, {name}, kind, &etcd__key_value__descriptor, __VA_ARGS__}

static const struct rpc_method methods[] = {
    {"/test/txn", {"txn"}, RPC_UNARY, &etcd__txn_request__descriptor, .message = rpc_reply},
    METHOD("echo", RPC_UNARY, .message = rpc_reply),
    METHOD("fail", RPC_UNARY, .message = fail),
    METHOD("fail-later", RPC_SERVER_STREAM, .message = fail),
    METHOD("fail-with", RPC_UNARY, .message = fail_with),
    METHOD("metadata", RPC_UNARY, .message = tell_metadata),
    METHOD("hold", RPC_UNARY, .message = hold, .cancelled = forget),
    METHOD("pieces", RPC_UNARY, .message = start_pieces, .writable = send_pieces,
           .cancelled = forget),
    METHOD("flood", RPC_SERVER_STREAM, .message = start_flood, .writable = flood,
           .cancelled = forget),
    METHOD("chat", RPC_BIDIRECTIONAL, .open = remember, .message = chat, .half_closed = finish,
           .cancelled = forget),
    METHOD("watch", RPC_BIDIRECTIONAL, .open = remember, .message = chat, .cancelled = forget),
};

static void serve_counts(void *data, struct http_stream *stream) {
    size_t calls = 0;
    char text[200];

    (void)data;
    for (struct list *link = tasks.next; link != &tasks; link = link->next)
        calls++;
    snprintf(text, sizeof text, "{\"calls\":%zu,\"unsent\":%zu,\"unsent_peak\":%zu,\"held\":%zu}",
             calls, network_unsent(&http->port->network), unsent_peak, http->port->network.held);
    http_respond_text(stream, 200, text);
}

static void respond_late(void *stream) {
    http_respond_text(stream, 200, http_query_has(stream, "a", "b") ? "a is b" : "late");
}

static void ignore(void *data) {
    (void)data;
}

static void serve_late(void *data, struct http_stream *stream) {
    static const struct http_stream_events events = {.timed_out = respond_late, .aborted = ignore};

    (void)data;
    http_stream_attach(stream, &events, stream);
    http_set_timeout(stream, 1);
}

static void continue_calls(void) {
    for (struct list *link = tasks.next, *next; link != &tasks; link = next) {
        struct rpc_call *call = container_of(link, struct task, link)->call;

        next = link->next;
        rpc_resume(call);
        if (rpc_method(call)->message != hold)
            continue;
        forget(call);
        rpc_reply(call, &empty.base);
    }
}

static void on_signal(uv_signal_t *handle, int number) {
    (void)handle;
    if (number == SIGUSR1) {
        continue_calls();
    } else if (number == SIGUSR2) {
        http_server_drain(http);
    } else {
        http_server_close(http, ignore, NULL);
        check(list_empty(&tasks));
        for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
            uv_close((uv_handle_t *)&signals[i], NULL);
    }
}

static void configure(char *setting) {
    const char *name = strsep(&setting, "=");
    size_t value = strtoull(setting ?: "", NULL, 10);

    if (strcmp(name, "timeout_ms") == 0) {
        http->request_timeout_ms = http->stall_timeout_ms = http->idle_timeout_ms = value;
    } else if (strcmp(name, "input_limit") == 0) {
        http->port->network.held_max = value;
    } else {
        http->port->backpressure.limit = value;
        http->port->backpressure.stall_ms = 1;
    }
}

int main(int count, char **arguments) {
    static const int numbers[] = {SIGUSR1, SIGUSR2, SIGTERM};
    const struct http_server_options options = {
        .loop = uv_default_loop(), .name = "test", .listen = arguments[1], .max_connections = 1000};
    struct rpc_server *rpc;

    signal(SIGPIPE, SIG_IGN);
    list_init(&tasks);
    large.value = (ProtobufCBinaryData){sizeof zeros, zeros};
    check(http_server_open(&http, &options, NULL) == 0);
    for (int i = 2; i < count; i++)
        configure(arguments[i]);
    http_server_add_page(http, "/counts", serve_counts, NULL);
    http_server_add_page(http, "/late", serve_late, NULL);
    rpc = rpc_server_new(http, NULL, false);
    rpc_server_add(rpc, methods, sizeof methods / sizeof *methods, NULL);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        check(uv_signal_init(options.loop, &signals[i]) == 0 &&
              uv_signal_start(&signals[i], on_signal, numbers[i]) == 0);
    check(uv_run(options.loop, UV_RUN_DEFAULT) == 0 && uv_loop_close(options.loop) == 0);
    rpc_server_free(rpc);
    return 0;
}
