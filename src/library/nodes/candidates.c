/*
 * The socket addresses of the endpoints (candidates), and the order in which they are tried: the
 * least recently tried one is next. At first, the endpoints that were given are tried in their
 * given order, and then the learned ones in random order.
 */
#include "cluster/saved_endpoints.h"
#include "library/nodes/nodes.h"

/* A learned candidate starts with a random `tried` up to this value, which gives such candidates a
 * random order. */
enum { UNTRIED_MAX = 1 << 30 };

void candidate_stop_dials(struct candidate *candidate) {
    for (size_t i = 0; i < DIALS_MAX; i++)
        dial_stop(&candidate->dials[i]);
}

static struct candidate *find(const struct endpoint *endpoint,
                              const union socket_address *address) {
    CANDIDATES_EACH (candidate, endpoint->client) {
        if (candidate->endpoint == endpoint && socket_addresses_equal(&candidate->address, address))
            return candidate;
    }
    return NULL;
}

struct candidate *candidate_of(const struct connection *connection) {
    CANDIDATES_EACH (candidate, connection->client) {
        if (socket_addresses_equal(&candidate->address, &connection->peer) &&
            strcmp(candidate->endpoint->address, connection->address) == 0)
            return candidate;
    }
    return NULL;
}

struct candidate *candidate_unresolved(const struct endpoint *endpoint) {
    return find(endpoint, &(union socket_address){0});
}

/* Returns the list element that follows this endpoint's candidates. The list is in the order of the
 * endpoints. */
static struct list *find_end(const struct endpoint *endpoint) {
    struct list *end = &endpoint->client->candidates;

    CANDIDATES_EACH (candidate, endpoint->client) {
        if (candidate->endpoint == endpoint)
            end = candidate->entry.next;
    }
    return end;
}

void candidates_set(struct endpoint *endpoint, const union socket_address *addresses,
                    size_t count) {
    for (size_t i = 0; i < count; i++) {
        struct candidate *added;

        if (find(endpoint, &addresses[i]))
            continue;
        added = xcalloc(1, sizeof *added);
        added->endpoint = endpoint;
        added->address = addresses[i];
        added->tried = endpoint->origin >= ORIGIN_SAVED ? 0 : 1 + random_below(UNTRIED_MAX);
        list_append(find_end(endpoint), &added->entry);
    }
    CANDIDATES_EACH (candidate, endpoint->client) {
        bool stays = candidate->endpoint != endpoint;

        for (size_t i = 0; i < count; i++)
            stays |= socket_addresses_equal(&candidate->address, &addresses[i]);
        if (stays)
            continue;
        candidate_stop_dials(candidate);
        list_remove(&candidate->entry);
        free(candidate);
    }
}

void candidates_set_found(struct endpoint *endpoint, const struct host_addresses *found) {
    union socket_address addresses[HOST_ADDRESSES_MAX] = {0};

    for (size_t i = 0; i < found->count; i++) {
        memcpy(&addresses[i], &found->addresses[i], sizeof *addresses);
        if (addresses[i].any.sa_family == AF_INET6)
            addresses[i].ipv6.sin6_port = htons((uint16_t)endpoint->port);
        else
            addresses[i].ipv4.sin_port = htons((uint16_t)endpoint->port);
    }
    candidates_set(endpoint, addresses, found->count);
}

void candidates_copy(struct endpoint *endpoint, const struct endpoint *other) {
    union socket_address addresses[HOST_ADDRESSES_MAX] = {0};
    size_t count = 0;

    CANDIDATES_EACH (candidate, other->client) {
        if (candidate->endpoint == other)
            addresses[count++] = candidate->address;
    }
    candidates_set(endpoint, addresses, count);
}

size_t candidates_count(const struct raftkv_client *client) {
    size_t count = 0;

    CANDIDATES_EACH (candidate, client) {
        count += candidate->endpoint->origin != ORIGIN_NONE;
    }
    return count;
}

bool candidates_have_member(const struct raftkv_client *client,
                            const union socket_address *address) {
    CANDIDATES_EACH (candidate, client) {
        if (client->members && socket_addresses_equal(&candidate->address, address) &&
            endpoint_list_has(client->members, candidate->endpoint->address))
            return true;
    }
    return false;
}

struct connection *candidate_attempt(const struct candidate *candidate) {
    LIST_EACH (struct connection, connection, &candidate->endpoint->client->connections, entry) {
        if (connection_is_attempt(connection) &&
            socket_addresses_equal(&connection->peer, &candidate->address))
            return connection;
    }
    return NULL;
}

void candidates_forget_failures(struct raftkv_client *client) {
    CANDIDATES_EACH (candidate, client) {
        candidate->failures = 0;
        candidate->retry_at = 0;
        candidate->is_exhausted = false;
    }
}

/* ---- the order ---- */

uint64_t candidates_next_number(struct raftkv_client *client) {
    return UNTRIED_MAX + ++client->attempts;
}

void candidates_put_first(struct raftkv_client *client, const union socket_address *address) {
    CANDIDATES_EACH (candidate, client) {
        candidate->tried =
            socket_addresses_equal(&candidate->address, address) ? 0 : candidate->tried + 1;
    }
}

void candidates_put_last(const struct connection *connection) {
    CANDIDATES_EACH (candidate, connection->client) {
        if (socket_addresses_equal(&candidate->address, &connection->peer))
            candidate->tried = candidates_next_number(connection->client);
    }
}

void candidates_shuffle(const struct connection *lost) {
    struct candidate *drawn = NULL, *next_named = NULL;
    uint32_t count = 0;

    CANDIDATES_EACH (candidate, lost->client) {
        if (socket_addresses_equal(&candidate->address, &lost->peer))
            continue;
        if (random_below(++count) == 0)
            drawn = candidate;
        if (candidate->endpoint->origin >= ORIGIN_SAVED &&
            (!next_named || candidate->tried < next_named->tried))
            next_named = candidate;
    }
    if (drawn && drawn->endpoint->origin >= ORIGIN_SAVED)
        drawn = next_named;
    if (drawn && drawn->tried > 0)
        drawn->tried = 1;
}
