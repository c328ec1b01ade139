/* Handles one connection: detects its version of HTTP, does its work in each turn of the loop, and
 * drains it. */
#include "net/http/private.h"

#include "base/utf8.h"
#include "proto/proxy_greeting.h"

enum {
    REVIEW_MS = 500,
    /* How long requests in flight may continue once their client is no longer trusted. */
    GRACE_MS = 5000,
    EXPLAIN_STOP_MS = 3000,
    /* The limit on the output of one turn; the last frame may exceed it, up to 256 KiB in total. */
    WRITE_BYTES = 224 * 1024,
};

static struct http_client *client_of(struct connection *connection) {
    return container_of(connection, struct http_client, connection);
}

struct connection *http_client_connection(struct http_client *client) {
    return &client->connection;
}

const char *http_client_proxy_url(const struct http_client *client) {
    return client->proxy_url;
}

bool http_client_is_adopted(const struct http_client *client) {
    return client->server->port != &client->server->own_port;
}

void http_client_set_data(struct http_client *client, void *data, void (*release)(void *data)) {
    client->data = data;
    client->release = release;
}

void *http_client_data(const struct http_client *client) {
    return client->data;
}

/* ---- draining ---- */

void http_client_finish(struct http_client *client) {
    if (client->protocol)
        client->protocol->flush(client, SIZE_MAX);
    if (client->protocol == &http2_protocol || connection_pending(&client->connection) > 0)
        http_close_when_read(client);
    else
        http_close_now(client);
}

void http_client_drain(struct http_client *client, const char *reason) {
    if (client->refusal)
        return;
    client->refusal = reason;
    if (client->protocol && client->protocol->refuse_more)
        client->protocol->refuse_more(client);
    for (struct list *link = client->streams.next; link != &client->streams; link = link->next) {
        struct http_stream *stream = container_of(link, struct http_stream, link);
        bool had_ended = stream->ended;

        if (stream->events && stream->events->draining)
            stream->events->draining(stream->data);
        stream->awaited = stream->dispatched && !stream->failed && stream->ended == had_ended;
    }
    connection_touch(&client->connection);
}

bool http_client_is_responding(const struct http_client *client) {
    LIST_EACH (struct http_stream, stream, &client->streams, link)
        if (stream->awaited)
            return true;
    return false;
}

/* ---- the limit on connections ---- */

#define PORT_IS_FULL "This port has reached its limit of connections; the request had no effect."

void http_client_turn_away(struct port_slot *slot) {
    struct http_client *client = container_of(slot, struct http_client, slot);

    if (slot->admission == PORT_OVERRUN)
        http_close_now(client);
    else
        http_client_drain(client, PORT_IS_FULL);
}

bool http_needs_slot(const struct http_stream *stream) {
    return stream->client->slot.admission == PORT_CANDIDATE;
}

bool http_claim_slot(struct http_stream *stream, const struct port_claimant *claimant) {
    if (port_claim(stream->client->server->port, &stream->client->slot, *claimant))
        return true;
    stream->unprocessed = true;
    if (http_is_version_2(stream))
        http_abort(stream);
    else
        http_stream_fail(stream, 503, PORT_IS_FULL);
    http_client_drain(stream->client, PORT_IS_FULL);
    return false;
}

/* ---- slow and idle clients ---- */

/* Aborts the streams whose output has not moved for too long. TCP notices a client that does not
 * read its socket, but not one that keeps an HTTP/2 window closed. */
static void abort_stalled_streams(struct http_client *client, uint64_t now) {
    const struct backpressure *backpressure = &client->server->port->backpressure;

    for (struct list *link = client->streams.next; link != &client->streams; link = link->next) {
        struct http_stream *stream = container_of(link, struct http_stream, link);
        bool blocks_others = backpressure_is_congested(backpressure) ||
                             client->connection.owner_output >= HTTP_CLIENT_OUTPUT_MAX;
        uint64_t limit = blocks_others ? backpressure->stall_ms : client->server->stall_timeout_ms;

        if (http_queued(stream) == 0 || now - stream->output_moved < limit)
            continue;
        http_stream_cancel(stream);
        http_abort(stream);
    }
}

static void review_client(struct http_client *client, uint64_t now) {
    const struct http_server *server = client->server;
    bool is_idle = list_empty(&client->streams) && connection_pending(&client->connection) == 0;
    uint64_t idle_max = client->established ? server->idle_timeout_ms : server->request_timeout_ms;

    if (client->close_at != 0 && now >= client->close_at) {
        http_close_now(client);
    } else if (is_idle && now - client->idle_since >= idle_max) {
        http_client_drain(client, "The connection was idle for too long.");
        http_client_finish(client);
    } else if (client->connection.owner_output > 0) {
        abort_stalled_streams(client, now);
    }
}

static void review(struct deadline *deadline) {
    struct http_server *server = container_of(deadline, struct http_server, client_review);

    LIST_EACH (struct http_client, client, &server->clients, link)
        review_client(client, http_now(server));
    if (!list_empty(&server->clients))
        deadline_start(&server->port->network, deadline, REVIEW_MS);
}

/* ---- events of the connection ---- */

/* Detects the version of HTTP from the first bytes, and starts that protocol. HTTP/2 begins with
 * the reserved method "PRI", with or without ALPN. Returns false if more input is needed, or if the
 * version is refused. */
static bool detect_protocol(struct http_client *client, struct bytes input) {
    static const uint8_t preface[] = {'P', 'R', 'I', ' '};
    size_t matched = client->preface_matched, missing = sizeof preface - matched;
    size_t size = input.size < missing ? input.size : missing;
    bool matches = memcmp(input.data, preface + matched, size) == 0;

    if (matches && size < missing) {
        client->preface_matched += size;
        return false;
    }
    if (matches ? client->server->refuses_http2 : client->server->refuses_http1) {
        http_close_now(client);
        return false;
    }
    if (tls_begins_with(input.data[0]))
        http_log_closed(client, "the other side speaks TLS, and this port has no certificate");
    client->protocol = matches ? &http2_protocol : &http1_protocol;
    client->protocol->start(client);
    if (matched > 0)
        client->protocol->receive(client, (struct bytes){preface, matched});
    return true;
}

/* Passes the connection to the server's successor. A connection that is no longer trusted is closed
 * instead. */
static void pass_on(struct http_client *client, struct bytes input) {
    const struct http_server *server = client->server;

    if (client->close_at == 0)
        server->successor(server->successor_data, &client->connection, input);
    http_close_now(client);
}

static void on_input(struct connection *connection, const uint8_t *data, size_t size);

static void on_origin_checked(void *data, bool passed) {
    struct http_client *client = data;
    _cleanup_(buffer_deinit) struct buffer input = client->first_input;

    client->origin = NULL;
    client->first_input = BUFFER_NULL;
    if (!passed) {
        http_log_closed(client, "its certificate is not valid for that address");
        http_close_now(client);
        return;
    }
    on_input(&client->connection, input.data, input.size);
    connection_resume(&client->connection);
}

/* Starts the origin check (net/origin.h) if one is due. Returns whether the input has to wait for
 * that check. The timeout for idle connections limits the wait. */
static bool waits_for_origin(struct http_client *client, struct bytes input) {
    if (client->origin_checked || !client->connection.network->rules.checks_origin)
        return false;
    client->origin_checked = true;
    client->origin = origin_check_start(&client->connection, on_origin_checked, client);
    if (!client->origin)
        return false;
    buffer_append(&client->first_input, input.data, input.size);
    connection_pause(&client->connection);
    return true;
}

static void answer_proxy(struct http_client *client, uint8_t answer) {
    connection_write(&client->connection, (struct bytes){&answer, 1});
    connection_touch(&client->connection);
}

static bool is_greeting(const struct http_client *client, struct bytes input) {
    return !client->protocol && !client->proxy_url && client->preface_matched == 0 &&
           (client->first_input.size > 0 || input.data[0] == PROXY_GREETING);
}

/* Collects the greeting of a proxy, and answers it. A proxy sends nothing else until then. */
static void take_greeting(struct http_client *client, struct bytes input) {
    const struct http_server *server = client->server;
    struct buffer *greeting = &client->first_input;

    buffer_append(greeting, input.data, input.size);
    if (greeting->size > PROXY_URL_MAX + 2) {
        http_close_now(client);
        return;
    }
    if (input.data[input.size - 1] != '\n')
        return;
    if (server->declines_proxies || server->refusal) {
        answer_proxy(client, PROXY_DECLINED);
        http_close_when_read(client);
    } else if (client->refusal || !utf8_is_text(greeting->data, greeting->size)) {
        http_close_now(client);
    } else {
        client->proxy_url = xasprintf("%.*s", (int)greeting->size - 2, (char *)greeting->data + 1);
        buffer_deinit(greeting);
        answer_proxy(client, PROXY_ACCEPTED);
    }
}

static void on_input(struct connection *connection, const uint8_t *data, size_t size) {
    struct http_client *client = client_of(connection);
    struct bytes input = {data, size};

    if (!client->protocol && waits_for_origin(client, input))
        return;
    if (is_greeting(client, input)) {
        take_greeting(client, input);
        return;
    }
    if (!client->protocol && !client->proxy_url && client->preface_matched == 0 && data[0] == 0 &&
        client->server->successor) {
        pass_on(client, input);
        return;
    }
    if (!client->protocol && !detect_protocol(client, input))
        return;
    client->protocol->receive(client, input);
    connection_touch(connection);
}

static void on_turn(struct connection *connection) {
    struct http_client *client = client_of(connection);
    size_t before = connection_pending(connection), after;
    bool goes_on;

    if (!client->protocol)
        return;
    http_wake_streams(client);
    goes_on = client->protocol->flush(client, WRITE_BYTES);
    after = connection_pending(connection);
    if (!goes_on && after == 0)
        http_close_when_read(client);
    /* Request another turn if there is more to do. A write that completes at once would not trigger
     * another turn. */
    else if (after > before && (!goes_on || after >= WRITE_BYTES || !list_empty(&client->waiting)))
        connection_touch(connection);
    backpressure_enforce(&client->server->port->backpressure);
}

static void on_refused(struct connection *connection, const char *reason) {
    static const uint8_t response[] = "HTTP/1.0 400 Bad Request\r\n\r\nThis port requires TLS.\n";

    if (!connection_wants_tls(connection) && connection->secure.first_byte == 0 &&
        client_of(connection)->server->successor) {
        pass_on(client_of(connection), (struct bytes){0});
        return;
    }
    http_log_closed(client_of(connection), reason);
    if (!connection_wants_tls(connection))
        connection_write(connection, (struct bytes){response, sizeof response - 1});
    http_close_when_read(client_of(connection));
}

static void on_distrusted(struct connection *connection, const char *reason) {
    struct http_client *client = client_of(connection);

    if (client->close_at != 0)
        return;
    http_log_closed(client, reason);
    client->close_at = http_now(client->server) + GRACE_MS;
    http_client_drain(client, "The node no longer trusts this connection. Reconnect with a valid "
                              "certificate; the request had no effect.");
}

/* Whether a client that has closed its side still waits for a response. A health check may close
 * right after its request. */
static bool awaits_response(const struct http_client *client) {
    const struct http_stream *stream;

    if (client->protocol != &http1_protocol || list_empty(&client->streams))
        return false;
    stream = container_of(client->streams.next, struct http_stream, link);
    return stream->ended || (stream->is_page && stream->request_done);
}

static void on_ended(struct connection *connection, int status) {
    struct http_client *client = client_of(connection);

    client->input_ended = true;
    if (status != UV_EOF)
        http_close_now(client);
    else if (awaits_response(client))
        connection_touch(connection);
    else
        http_close_when_read(client);
}

static void on_closed(struct connection *connection) {
    struct http_client *client = client_of(connection);

    port_release(client->server->port, &client->slot);
    free(client->proxy_url);
    free(client);
}

/* Whether a stopping server closes new connections at once, instead of answering them with a
 * refusal. This is needed because Patroni 3.0 repeats a refused call on the same node, and moves on
 * only if the connection fails. */
static bool has_stopped_explaining(const struct http_server *server) {
    return server->closed ||
           (server->refusal && http_now(server) - server->draining_since >= EXPLAIN_STOP_MS);
}

/* Sets up a client that has its slot, but no socket yet. */
static void init_client(struct http_client *client, struct http_server *server) {
    static const struct connection_events events = {
        .frame = on_input,
        .refused = on_refused,
        .distrusted = on_distrusted,
        .turn = on_turn,
        .ended = on_ended,
        .closed = on_closed,
    };

    client->server = server;
    client->idle_since = http_now(server);
    client->refusal = server->refusal;
    if (port_slot_is_refused(&client->slot))
        client->refusal = PORT_IS_FULL;
    list_init(&client->streams);
    list_init(&client->waiting);
    list_init(&client->expendable);
    list_append(&server->clients, &client->link);
    server->client_review.passed = review;
    if (!server->client_review.active)
        deadline_start(&server->port->network, &server->client_review, REVIEW_MS);
    connection_init(&client->connection, &server->port->network, &events, FRAME_NONE, 0);
    port_count_input(server->port, &client->connection, http_client_evict);
}

void http_client_accept(struct http_server *server) {
    struct http_client *client = xcalloc(1, sizeof *client);

    port_admit(server->port, &client->slot);
    init_client(client, server);
    if (listener_accept(&server->port->listener, &client->connection.tcp) < 0 ||
        client->slot.admission == PORT_OVERRUN || has_stopped_explaining(server) ||
        connection_start(&client->connection, CONNECTION_ACCEPTED, HTTP_STALL_TIMEOUT_MS / 1000) <
            0)
        http_close_now(client);
}

void http_server_adopt(struct http_server *server, struct connection *from, struct port_slot *slot,
                       struct bytes input) {
    struct http_client *client = xcalloc(1, sizeof *client);

    port_move_slot(&client->slot, slot);
    init_client(client, server);
    if (connection_take_over(&client->connection, from, HTTP_STALL_TIMEOUT_MS / 1000) < 0)
        http_close_now(client);
    else
        on_input(&client->connection, input.data, input.size);
}
