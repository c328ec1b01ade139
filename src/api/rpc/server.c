/*
 * Finds the method and the encoding of a request, and keeps browsers out.
 *
 * Refusals of the HTTP server are formatted as RPC errors too, because Patroni depends on that.
 * When Patroni renews its lease, it tolerates only a timeout, a broken connection, or a JSON error
 * with a gRPC code such as 14 (Unavailable). After any other failure, it stops its primary
 * database.
 */
#include "api/rpc/limits.h"
#include "api/rpc/private.h"
#include "base/starts_with.h"

struct rpc_route {
    const char *path;
    struct rpc_served *served;
};

static int compare_routes(const void *a, const void *b) {
    return strcmp(((const struct rpc_route *)a)->path, ((const struct rpc_route *)b)->path);
}

static void add_route(struct rpc_routes *routes, struct rpc_route route) {
    if (!route.path)
        return;
    routes->sorted = xrealloc(routes->sorted, (routes->count + 1) * sizeof route);
    routes->sorted[routes->count++] = route;
    qsort(routes->sorted, routes->count, sizeof route, compare_routes);
}

static const struct rpc_route *find_route(const struct rpc_routes *routes, const char *path) {
    struct rpc_route key = {.path = path};

    if (!path || routes->count == 0)
        return NULL;
    return bsearch(&key, routes->sorted, routes->count, sizeof key, compare_routes);
}

static const char *after_prefix(const char *text, const char *prefix) {
    return text && starts_with(text, prefix) ? text + strlen(prefix) : NULL;
}

static bool is_grpc(const struct http_stream *stream) {
    const char *rest =
        after_prefix(http_request_header(stream, "content-type"), "application/grpc");

    return rest && (!*rest || *rest == ';' || after_prefix(rest, "+proto")) &&
           http_is_version_2(stream);
}

/*
 * Every call is a POST, and a browser adds the header Origin to a POST even for the same origin. A
 * web page cannot suppress that header, so this check also defeats DNS rebinding, and needs no list
 * of host names. Sec-Fetch-Site identifies browsers that omit Origin from forms. Referer proves
 * nothing: a page can suppress it, and Perl's HTTP library sends it.
 */
static bool is_from_browser(const struct http_stream *stream) {
    return http_request_header(stream, "origin") || http_request_header(stream, "sec-fetch-site");
}

/* Sends a refusal of the HTTP server as an RPC error. A temporary refusal gets Unavailable, the
 * only code after which clients try another node. gRPC clients ignore the code unless the HTTP
 * status is 200. If an error has no code, Patroni concludes that it has lost its lock. */
static void on_refusal(struct http_stream *stream, unsigned status, const char *text) {
    bool is_temporary = status == 408 || status == 429 || status == 503;

    if (is_temporary && is_grpc(stream))
        grpc_refuse(stream, RPC_UNAVAILABLE, text);
    else
        gateway_refuse_with(stream, status, is_temporary ? RPC_UNAVAILABLE : RPC_INVALID_ARGUMENT,
                            text);
}

static void on_request(void *data, struct http_stream *stream) {
    const struct rpc_server *server = data;
    const char *path = http_request_path(stream);
    bool grpc = is_grpc(stream);
    const struct rpc_route *route =
        grpc ? find_route(&server->grpc, path)
             : find_route(&server->json,
                          after_prefix(path, "/v3/") ?: after_prefix(path, "/v3beta/"));
    struct rpc_client *client;
    char text[256];

    if (is_from_browser(stream)) {
        gateway_refuse(stream, RPC_PERMISSION_DENIED,
                       "Requests from web pages are refused. Send no Origin or "
                       "Sec-Fetch-Site header.");
    } else if (!route && grpc) {
        snprintf(text, sizeof text,
                 "unknown method %.160s; \"raftkvctl --help\" lists what raftkv offers", path);
        grpc_refuse(stream, RPC_UNIMPLEMENTED, text);
    } else if (!route) {
        gateway_refuse(stream, RPC_NOT_FOUND, "Not Found");
    } else if (strcmp(http_request_method(stream), "OPTIONS") == 0) {
        http_respond_with(stream, 200, (struct http_field[]){{"allow", "POST"}, {0}},
                          (struct bytes){0});
    } else if (strcmp(http_request_method(stream), "POST") != 0) {
        http_refuse_method(stream, "POST");
    } else {
        client =
            rpc_client_get(http_stream_client(stream), server->service, server->plain_passwords);
        struct rpc_call *call =
            rpc_call_new(client, stream, grpc ? &grpc_encoding : &gateway_encoding, route->served);

        call->size_limit = server->size_limit;
        rpc_call_start(call, server->gate);
    }
}

void rpc_server_serve(struct rpc_server *server, struct http_server *http) {
    http_server_set_fallback(http, on_request, server);
    http_server_set_refuser(http, on_refusal);
}

struct rpc_server *rpc_server_new(struct http_server *http, struct service *service,
                                  bool plain_passwords) {
    struct rpc_server *server = xcalloc(1, sizeof *server);

    server->service = service;
    server->plain_passwords = plain_passwords;
    rpc_server_serve(server, http);
    return server;
}

void rpc_server_add(struct rpc_server *server, const struct rpc_method *methods, size_t count,
                    void *context) {
    for (const struct rpc_method *method = methods; method < methods + count; method++) {
        struct rpc_served *served = xmalloc(sizeof *served);

        *served =
            (struct rpc_served){.next = server->methods, .method = method, .context = context};
        server->methods = served;
        add_route(&server->grpc, (struct rpc_route){method->path, served});
        for (size_t i = 0; i < RPC_JSON_PATHS_MAX; i++)
            add_route(&server->json, (struct rpc_route){method->json_paths[i], served});
    }
}

void rpc_server_limit_messages(struct rpc_server *server, size_t size) {
    server->size_limit = size < RPC_MESSAGE_SIZE_MAX ? (uint32_t)size : 0;
}

void rpc_server_set_gate(struct rpc_server *server, const struct rpc_gate *gate) {
    server->gate = gate;
}

struct rpc_server *rpc_server_free(struct rpc_server *server) {
    if (!server)
        return NULL;
    for (struct rpc_served *served; (served = server->methods);) {
        server->methods = served->next;
        free(served->latency);
        free(served);
    }
    free(server->grpc.sorted);
    free(server->json.sorted);
    free(server);
    return NULL;
}
