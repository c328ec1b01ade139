/* The memory of streams, counted by user (net/accounts.h). */
#include "http/private.h"

static struct network *network_of(const struct http_stream *stream) {
    return &stream->client->server->port.network;
}

void http_count_memory(struct http_stream *stream, size_t *counted, size_t size) {
    struct connection *connection = &stream->client->connection;

    connection_set_owner_input(connection, connection->owner_input - *counted + size);
    *counted = size;
    holder_set(&stream->holder, stream->own_memory + stream->handler_memory);
}

void http_set_held(struct http_stream *stream, size_t size) {
    http_count_memory(stream, &stream->handler_memory, size);
}

struct account *http_set_account(struct http_stream *stream, const char *name) {
    struct http_client *client = stream->client;

    if (!client->account || !account_has_name(client->account, name)) {
        account_unref(client->account);
        client->account = account_get(&network_of(stream)->accounts, name);
    }
    holder_assign(&stream->holder, client->account);
    return client->account;
}

bool http_is_out_of_memory(const struct http_stream *stream) {
    const struct network *network = network_of(stream);

    return account_is_exhausted(stream->holder.account, network->held, network->held_max);
}

static bool drop(struct http_client *client) {
    http_client_drop(client, "requests take too much memory, and this client exceeds its share");
    return true;
}

/* A stream that has its response remains only if the client does not read it, or sends more. */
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
