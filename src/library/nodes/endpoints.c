/* The list of hosts and ports at which a client may find a node. */
#include <errno.h>
#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "base/environment.h"
#include "cluster/saved_endpoints.h"
#include "library/nodes/nodes.h"
#include "tls/user.h"

#define DEFAULT_ENDPOINT "127.0.0.1:4711"

enum { KEPT_MS = 5000 };

struct endpoint *endpoints_find(const struct raftkv_client *client, const char *address) {
    LIST_EACH (struct endpoint, endpoint, &client->endpoints, entry) {
        if (strcmp(endpoint->address, address) == 0)
            return endpoint;
    }
    return NULL;
}

static struct endpoint *endpoint_new(struct raftkv_client *client, const char *address,
                                     enum endpoint_origin origin) {
    struct endpoint *endpoint = xcalloc(1, sizeof *endpoint);
    struct host_addresses found;
    char host[ADDRESS_MAX + 1];

    endpoint->client = client;
    endpoint->address = xstrdup(address);
    endpoint->origin = origin;
    list_append(&client->endpoints, &endpoint->entry);
    check(address_split(address, host, &endpoint->port) == 0);
    if (resolve_literal(host, &found)) {
        candidates_set_found(endpoint, &found);
    } else {
        endpoint->name = xstrdup(host);
        candidates_set(endpoint, &(union socket_address){0}, 1);
        client->names_at = 0;
    }
    return endpoint;
}

/* Adds an endpoint, or returns the existing one for this address. An address with several origins
 * is listed once, with the most trusted origin. */
static struct endpoint *add(struct raftkv_client *client, const char *address,
                            enum endpoint_origin origin) {
    struct endpoint *endpoint =
        endpoints_find(client, address) ?: endpoint_new(client, address, origin);

    if (origin > endpoint->origin)
        endpoint->origin = origin;
    return endpoint;
}

void endpoint_stop_lookup(struct endpoint *endpoint) {
    if (!endpoint->lookup)
        return;
    loop_remove(&endpoint->client->loop, &endpoint->source);
    endpoint->lookup = lookup_free(endpoint->lookup);
}

static void drop(struct endpoint *endpoint) {
    list_remove(&endpoint->entry);
    endpoint_stop_lookup(endpoint);
    candidates_set(endpoint, NULL, 0);
    free(endpoint->name);
    free(endpoint->address);
    free(endpoint);
}

static bool is_in_use(const struct endpoint *endpoint) {
    CANDIDATES_EACH (candidate, endpoint->client) {
        for (size_t i = 0; i < DIALS_MAX; i++)
            if (candidate->endpoint == endpoint && candidate->dials[i].done)
                return true;
    }
    return endpoint->lookup || endpoint == endpoint->client->preferred;
}

int endpoints_init(struct raftkv_client *client, const char *text) {
    const char *given = text ? text : environment_value("RAFTKV_ENDPOINTS");
    _cleanup_free_ char *copy = xstrdup(given ? given : DEFAULT_ENDPOINT);
    char *rest = copy, *address;

    list_init(&client->endpoints);
    list_init(&client->candidates);
    while ((address = strsep(&rest, ", \t\n"))) {
        if (!*address)
            continue;
        if (!address_valid(address))
            return -EINVAL;
        add(client, address, ORIGIN_GIVEN);
    }
    client->has_default_endpoint = !given;
    client->inherits_endpoints = given && !text;
    return list_empty(&client->endpoints) ? -EINVAL : 0;
}

void endpoints_copy(struct raftkv_client *client, const struct raftkv_client *other) {
    LIST_EACH (const struct endpoint, endpoint, &other->endpoints, entry) {
        candidates_copy(add(client, endpoint->address, endpoint->origin), endpoint);
    }
    client->members = other->members ? xstrdup(other->members) : NULL;
    client->cluster_id = other->cluster_id;
    client->last_cluster_id = other->last_cluster_id;
}

void endpoints_deinit(struct raftkv_client *client) {
    LIST_EACH (struct endpoint, endpoint, &client->endpoints, entry) {
        drop(endpoint);
    }
    free(client->members);
}

void endpoints_replace(struct raftkv_client *client, const char *text) {
    check(!client->members);
    endpoints_deinit(client);
    check(endpoints_init(client, text) == 0);
}

/* ---- further endpoints ---- */

/* Returns the endpoints that raftkvctl has saved next to the client's TLS files (malloc'd), or
 * NULL. */
static char *read_saved(const struct raftkv_client *client) {
    _cleanup_free_ char *directory = client->files.given
                                         ? secure_files_directory(&client->files)
                                         : tls_directory_of_user(client->files.choice);

    return directory ? saved_endpoints_find(directory) : NULL;
}

static void add_list(struct raftkv_client *client, const char *list, enum endpoint_origin origin) {
    char address[ADDRESS_MAX + 1];

    while (list && address_list_next(&list, address))
        if (address_valid(address))
            add(client, address, origin);
}

/* Adds the endpoints that raftkvctl has saved, and those inherited from a parent process. They may
 * lead to another cluster with the same CA. So once the client knows its cluster's members, they
 * get only ORIGIN_LEARNED. The saved list keeps ORIGIN_SAVED if it includes a member and the client
 * has the default endpoint. */
static void add_saved(struct raftkv_client *client) {
    _cleanup_free_ char *saved = read_saved(client);
    _cleanup_free_ char *inherited = client->inherits_endpoints ? inherited_members_read() : NULL;

    add_list(client, client->local_endpoint, client->members ? ORIGIN_LEARNED : ORIGIN_SAVED);
    add_list(client, inherited, client->members ? ORIGIN_LEARNED : ORIGIN_SAVED);
    if (client->has_default_endpoint &&
        (!client->members || endpoint_lists_overlap(saved, client->members)))
        add_list(client, saved, ORIGIN_SAVED);
    else if (client->members)
        add_list(client, saved, ORIGIN_LEARNED);
}

void endpoints_refresh(struct raftkv_client *client) {
    if (client->follow_members) {
        LIST_EACH (struct endpoint, endpoint, &client->endpoints, entry) {
            if (endpoint->origin != ORIGIN_GIVEN)
                endpoint->origin = ORIGIN_NONE;
        }
        add_saved(client);
        add_list(client, client->members, ORIGIN_LEARNED);
    }
    LIST_EACH (struct endpoint, endpoint, &client->endpoints, entry) {
        if (endpoint->origin == ORIGIN_NONE && !is_in_use(endpoint))
            drop(endpoint);
    }
}

/* ---- changing nodes ---- */

bool endpoints_prefer(struct raftkv_client *client, const char *address) {
    if (!address_valid(address))
        return false;
    client->preferred = add(client, address, ORIGIN_NONE);
    return true;
}

void client_release(struct connection *connection) {
    struct raftkv_client *client = connection->client;

    if (client->current != connection)
        return;
    client->current = NULL;
    if (connection->has_answered)
        candidates_forget_failures(client);
}

void client_keep(struct connection *connection) {
    const struct raftkv_client *client = connection->client;

    if (client->current == connection && candidates_have_member(client, &connection->peer))
        connection->kept_until = loop_now() + KEPT_MS;
    client_release(connection);
}

void client_leave(struct connection *connection) {
    const struct raftkv_client *client = connection->client;

    if (candidates_count(client) > 1 ||
        strcmp(connection->address, endpoints_first(client)->address) != 0)
        client_keep(connection);
}

void leader_follow(struct connection *connection, const char *address) {
    if (connection->client->current == connection && endpoints_prefer(connection->client, address))
        client_release(connection);
}

void client_reconnect(struct raftkv_client *client) {
    if (client->current)
        client_release(client->current);
}

void client_change_node(struct raftkv_client *client) {
    if (client->current)
        client_leave(client->current);
}
