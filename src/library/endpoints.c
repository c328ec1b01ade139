/* The endpoints of a client, and which node gets the next request. */
#include <errno.h>
#include <string.h>

#include "base/address.h"
#include "library/client.h"

#define DEFAULT_ENDPOINT "127.0.0.1:4711"

static const char *default_endpoints(void) {
    const char *variable = getenv("RAFTKV_ENDPOINTS");

    return variable && *variable ? variable : DEFAULT_ENDPOINT;
}

void endpoints_add(struct raftkv_client *client, const char *address) {
    size_t size = (client->endpoints_count + 1) * sizeof *client->endpoints;

    client->endpoints = xrealloc(client->endpoints, size);
    client->endpoints[client->endpoints_count++] = (struct endpoint){.address = xstrdup(address)};
}

int endpoints_init(struct raftkv_client *client, const char *text) {
    _cleanup_free_ char *copy = xstrdup(text ? text : default_endpoints());
    char *rest = copy, *address;

    while ((address = strsep(&rest, ", \t\n"))) {
        if (!*address)
            continue;
        if (!address_valid(address))
            return -EINVAL;
        endpoints_add(client, address);
    }
    return client->endpoints_count > 0 ? 0 : -EINVAL;
}

void endpoints_deinit(struct raftkv_client *client) {
    for (size_t i = 0; i < client->endpoints_count; i++)
        endpoint_deinit(&client->endpoints[i]);
    free(client->endpoints);
    endpoint_deinit(&client->leader);
}

void endpoints_advance(struct raftkv_client *client) {
    client->current_endpoint = (client->current_endpoint + 1) % client->endpoints_count;
}

void client_leave(struct connection *connection) {
    struct raftkv_client *client = connection->client;

    bool is_only_one = client->endpoints_count == 1 &&
                       strcmp(connection->address, client->endpoints[0].address) == 0;

    if (client->current != connection || is_only_one)
        return;
    client->current = NULL;
    endpoints_advance(client);
}

bool leader_dial(struct raftkv_client *client, const char *address) {
    if (!address_valid(address) || client->dial.endpoint)
        return false;
    endpoint_deinit(&client->leader);
    client->leader = (struct endpoint){.address = xstrdup(address)};
    dial_endpoint(&client->dial, &client->leader);
    return true;
}

void leader_follow(struct raftkv_client *client, const char *address) {
    if (leader_dial(client, address))
        client->current = NULL;
}
