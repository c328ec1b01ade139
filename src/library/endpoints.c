/* The list of addresses at which a client may find a node. search.c chooses among them. */
#include <errno.h>
#include <libgen.h>
#include <string.h>

#include "base/address.h"
#include "base/environment.h"
#include "base/saved_endpoints.h"
#include "library/client.h"
#include "tls/user.h"

#define DEFAULT_ENDPOINT "127.0.0.1:4711"

struct endpoint *endpoints_find(const struct raftkv_client *client, const char *address) {
    struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        if (strcmp(endpoint->address, address) == 0)
            return endpoint;
    }
    return NULL;
}

/* An address with several origins is listed once, with the most trusted one. */
static struct endpoint *add(struct raftkv_client *client, const char *address,
                            enum endpoint_origin origin) {
    struct endpoint *endpoint = endpoints_find(client, address);

    if (!endpoint) {
        endpoint = xcalloc(1, sizeof *endpoint);
        endpoint->client = client;
        endpoint->address = xstrdup(address);
        TAILQ_INSERT_TAIL(&client->endpoints, endpoint, entry);
    }
    if (origin > endpoint->origin)
        endpoint->origin = origin;
    return endpoint;
}

static void drop(struct raftkv_client *client, struct endpoint *endpoint) {
    TAILQ_REMOVE(&client->endpoints, endpoint, entry);
    for (size_t i = 0; i < ATTEMPTS_MAX; i++)
        dial_deinit(&endpoint->dials[i]);
    free(endpoint->address);
    free(endpoint);
}

size_t endpoints_count(const struct raftkv_client *client) {
    const struct endpoint *endpoint;
    size_t count = 0;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        count += endpoint->origin != ORIGIN_NONE;
    }
    return count;
}

size_t endpoint_count_dials(const struct endpoint *endpoint) {
    size_t count = 0;

    for (size_t i = 0; i < ATTEMPTS_MAX; i++)
        count += endpoint->dials[i].done != NULL;
    return count;
}

size_t endpoint_count_connections(const struct endpoint *endpoint) {
    const struct connection *connection;
    size_t count = 0;

    TAILQ_FOREACH(connection, &endpoint->client->connections, entry) {
        count += (connection->on_trial || connection == endpoint->client->current) &&
                 strcmp(connection->address, endpoint->address) == 0;
    }
    return count;
}

int endpoints_init(struct raftkv_client *client, const char *text) {
    const char *given = text ? text : environment_value("RAFTKV_ENDPOINTS");
    _cleanup_free_ char *copy = xstrdup(given ? given : DEFAULT_ENDPOINT);
    char *rest = copy, *address;

    TAILQ_INIT(&client->endpoints);
    while ((address = strsep(&rest, ", \t\n"))) {
        if (!*address)
            continue;
        if (!address_valid(address))
            return -EINVAL;
        add(client, address, ORIGIN_GIVEN);
    }
    client->has_default_endpoint = !given;
    client->inherits_endpoints = given && !text;
    return TAILQ_EMPTY(&client->endpoints) ? -EINVAL : 0;
}

void endpoints_copy(struct raftkv_client *client, const struct raftkv_client *other) {
    const struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &other->endpoints, entry) {
        add(client, endpoint->address, endpoint->origin);
    }
    client->cluster_id = other->cluster_id;
    if (other->current)
        endpoints_prefer(client, other->current->address);
}

void endpoints_deinit(struct raftkv_client *client) {
    struct endpoint *endpoint, *next;

    for (endpoint = TAILQ_FIRST(&client->endpoints); endpoint; endpoint = next) {
        next = TAILQ_NEXT(endpoint, entry);
        drop(client, endpoint);
    }
    free(client->members);
}

/* ---- further endpoints ---- */

/* Those next to the client's TLS files. */
static char *read_saved(const struct raftkv_client *client) {
    _cleanup_free_ char *place = NULL;

    if (!client->files.given)
        place = tls_directory_of_user(client->files.choice);
    else if (client->files.authority)
        place = xstrdup(client->files.authority);
    return place ? saved_endpoints_find(client->files.given ? dirname(place) : place) : NULL;
}

static void add_list(struct raftkv_client *client, const char *list, enum endpoint_origin origin) {
    char address[ADDRESS_MAX + 1];

    while (list && address_list_next(&list, address))
        add(client, address, origin);
}

/* The endpoint that the client uses may be in another cluster with the same CA as the saved ones.
 */
static void add_saved(struct raftkv_client *client) {
    _cleanup_free_ char *saved = read_saved(client);
    _cleanup_free_ char *inherited = client->inherits_endpoints ? inherited_members_read() : NULL;

    add_list(client, inherited, client->members ? ORIGIN_LEARNED : ORIGIN_SAVED);
    if (client->has_default_endpoint &&
        (!client->members || endpoint_lists_overlap(saved, client->members)))
        add_list(client, saved, ORIGIN_SAVED);
    else if (client->members)
        add_list(client, saved, ORIGIN_LEARNED);
}

void endpoints_refresh(struct raftkv_client *client) {
    struct endpoint *endpoint, *next;

    if (client->follow_members) {
        TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
            if (endpoint->origin != ORIGIN_GIVEN)
                endpoint->origin = ORIGIN_NONE;
        }
        add_saved(client);
        add_list(client, client->members, ORIGIN_LEARNED);
    }
    for (endpoint = TAILQ_FIRST(&client->endpoints); endpoint; endpoint = next) {
        next = TAILQ_NEXT(endpoint, entry);
        if (endpoint->origin == ORIGIN_NONE && endpoint != client->preferred &&
            endpoint_count_dials(endpoint) == 0)
            drop(client, endpoint);
    }
}

/* ---- changing nodes ---- */

bool endpoints_prefer(struct raftkv_client *client, const char *address) {
    if (!address_valid(address))
        return false;
    client->preferred = add(client, address, ORIGIN_NONE);
    return true;
}

void endpoints_forget_failures(struct raftkv_client *client) {
    struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        endpoint->failures = 0;
        endpoint->retry_at = 0;
        endpoint->is_exhausted = false;
    }
}

void client_release(struct connection *connection) {
    struct raftkv_client *client = connection->client;

    if (client->current != connection)
        return;
    client->current = NULL;
    if (connection->has_answered)
        endpoints_forget_failures(client);
}

void client_leave(struct connection *connection) {
    const struct raftkv_client *client = connection->client;

    if (endpoints_count(client) > 1 ||
        strcmp(connection->address, TAILQ_FIRST(&client->endpoints)->address) != 0)
        client_release(connection);
}

void leader_follow(struct connection *connection, const char *address) {
    if (connection->client->current == connection && endpoints_prefer(connection->client, address))
        client_release(connection);
}

void client_change_node(struct raftkv_client *client) {
    if (client->current)
        client_leave(client->current);
}
