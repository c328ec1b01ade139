/*
 * The memory of streams, counted by user (net/accounts.h).
 *
 * When memory is short, the server evicts incomplete uploads instead of making new ones wait.
 * Stalled uploads thus cannot block their user's other requests.
 */
#include "net/http/private.h"

static struct network *network_of(const struct http_stream *stream) {
    return &stream->client->server->port->network;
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
