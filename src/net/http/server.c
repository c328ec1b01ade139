#include "net/http/server.h"

#include "net/http/private.h"

static void on_incoming(struct port *port) {
    http_client_accept(container_of(port, struct http_server, own_port));
}

static void on_closed(struct port *port) {
    struct http_server *server = container_of(port, struct http_server, own_port);
    void (*closed)(void *data) = server->closed;
    void *data = server->closed_data;

    http_server_free(server);
    closed(data);
}

static struct http_server *new_server(const char *name, unsigned max_streams) {
    struct http_server *server = xcalloc(1, sizeof *server);

    server->name = name;
    server->max_streams = max_streams;
    server->request_timeout_ms = HTTP_REQUEST_TIMEOUT_MS;
    server->stall_timeout_ms = HTTP_STALL_TIMEOUT_MS;
    server->idle_timeout_ms = HTTP_IDLE_TIMEOUT_MS;
    list_init(&server->clients);
    list_init(&server->timed);
    return server;
}

struct http_server *http_server_new_on(struct port *port, const char *name, unsigned max_streams) {
    struct http_server *server = new_server(name, max_streams);

    server->port = port;
    port->turn_away_taken_over = http_client_turn_away;
    return server;
}

struct http_server *http_server_free(struct http_server *server) {
    if (!server)
        return NULL;
    recycler_deinit(&server->recycler);
    free(server->pages);
    free(server);
    return NULL;
}

int http_server_open(struct http_server **ret, const struct http_server_options *options,
                     struct failure *failure) {
    static const struct port_events events = {
        .incoming = on_incoming, .turn_away = http_client_turn_away, .closed = on_closed};
    _cleanup_free_ struct http_server *server = new_server(options->name, options->max_streams);
    int r;

    server->port = &server->own_port;
    server->port->starts_held = options->starts_held;
    r = port_open(server->port, options->loop, options->listen, &events, failure);
    if (r != 0)
        return r;
    server->port->max_connections = options->max_connections;
    server->port->network.carries_http = true;
    port_set_rules(server->port, &options->rules);
    *ret = TAKE(server);
    return 0;
}

void http_server_set_successor(struct http_server *server, http_successor successor, void *data) {
    server->successor = successor;
    server->successor_data = data;
}

void http_server_refuse_http1(struct http_server *server, bool refuses) {
    server->refuses_http1 = refuses;
}

void http_server_refuse_http2(struct http_server *server, bool refuses) {
    bool begins = refuses && !server->refuses_http2;

    server->refuses_http2 = refuses;
    if (!begins)
        return;
    LIST_EACH (struct http_client, client, &server->clients, link)
        if (client->protocol == &http2_protocol)
            http_close_now(client);
}

void http_server_decline_proxies(struct http_server *server, bool declines) {
    bool begins = declines && !server->declines_proxies;

    server->declines_proxies = declines;
    if (!begins)
        return;
    LIST_EACH (struct http_client, client, &server->clients, link)
        if (client->proxy_url)
            http_client_drain(client, "This node cannot serve all calls at present; the request "
                                      "had no effect.");
}

struct port *http_server_port(struct http_server *server) {
    return server->port;
}

void http_server_drain(struct http_server *server) {
    if (!server->refusal)
        server->draining_since = http_now(server);
    server->refusal = "This node is stopping; the request had no effect.";
    for (struct list *link = server->clients.next; link != &server->clients; link = link->next)
        http_client_drain(container_of(link, struct http_client, link), server->refusal);
}

bool http_server_is_responding(const struct http_server *server) {
    LIST_EACH (struct http_client, client, &server->clients, link)
        if (http_client_is_responding(client))
            return true;
    return false;
}

void http_server_end_clients(struct http_server *server) {
    struct list *link;

    http_server_drain(server);
    while ((link = list_pop(&server->clients)))
        http_client_finish(container_of(link, struct http_client, link));
}

void http_server_close(struct http_server *server, void (*closed)(void *data), void *data) {
    server->closed = closed;
    server->closed_data = data;
    http_server_end_clients(server);
    port_close(server->port);
}
