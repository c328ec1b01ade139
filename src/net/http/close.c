/* Closes connections, and evicts the streams and connections that hold too much memory. */
#include "base/message_ids.h"
#include "net/http/private.h"

void http_log_closed(struct http_client *client, const char *reason) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLIENT_REFUSED);
    struct http_server *server = client->server;
    char address[64];

    connection_describe(&client->connection, address, sizeof address);
    journal_field(&event, "RAFTKV_PEER=%s", address);
    complain(&server->complaints, http_now(server), &event,
             "Closed a connection from %s to the %s port: %s.", address, server->name, reason);
}

static void end(struct http_client *client) {
    list_remove(&client->link);
    client->origin = origin_check_cancel(client->origin);
    buffer_deinit(&client->first_input);
    if (client->protocol)
        client->protocol->stop(client);
    client->protocol = NULL;
    client->account = account_unref(client->account);
    if (client->release)
        TAKE(client->release)(client->data);
}

void http_close_now(struct http_client *client) {
    end(client);
    connection_close(&client->connection);
}

void http_close_when_read(struct http_client *client) {
    end(client);
    if (client->input_ended && connection_pending(&client->connection) == 0)
        connection_close(&client->connection);
    else
        connection_finish(&client->connection);
}

/* ---- eviction ---- */

static bool drop(struct http_client *client) {
    http_log_closed(client, "requests take too much memory, and this client exceeds its share");
    http_close_now(client);
    return true;
}

/* Evicts a stream whose response is complete. Such a stream still exists only if the client does
 * not read the response, or sends more data. */
static bool evict_ended(struct http_stream *stream) {
    struct http_client *client = stream->client;

    if (!holder_is_stalled(&stream->holder))
        return false;
    if (connection_stalled_ms(&client->connection) >= HOLDER_STALLED_MS)
        return drop(client);
    if (stream->reset || connection_pending(&client->connection) > 0 ||
        (http_queued(stream) > 0 &&
         http_now(client->server) - stream->output_moved < HOLDER_STALLED_MS))
        return false;
    http_abort(stream);
    return true;
}

bool http_stream_evict(struct holder *holder) {
    struct http_stream *stream = container_of(holder, struct http_stream, holder);

    if (stream->ended)
        return evict_ended(stream);
    if (stream->events && stream->events->evicted)
        stream->events->evicted(stream->data);
    else
        http_stream_fail(stream, 503, HTTP_OUT_OF_MEMORY);
    return stream->ended;
}

bool http_client_evict(struct holder *holder) {
    struct http_client *client = container_of(holder, struct http_client, connection.holder);

    return !client->connection.finishing && drop(client);
}
