/*
 * search: finds the node for new calls. Attempts overlap, so an endpoint that is silent or hung
 * delays the next one only briefly (RFC 8305, section 5).
 *
 * 1. The endpoint that was tried least recently is dialed. The next one follows when an attempt
 *    fails, or after a short delay.
 * 2. A new connection is on trial: it asks for the members, and carries no password or call. The
 *    answer shows that the node runs, and to which cluster it belongs. Addresses are reused, and
 *    one such as 127.0.0.1 means another node on each machine.
 * 3. If the last node was silent or had no leader, the new one must also confirm a leader. Both
 *    questions share one round trip.
 * 4. The first connection to pass becomes the current one, and the other attempts are cancelled.
 *
 * Attempts to the same address overlap too, unless it is known to be a member's: a load balancer
 * may choose another node each time.
 *
 * With only one endpoint, the trial is just the TLS handshake, if any, until a node has been
 * silent.
 */
#include <string.h>
#include <sys/param.h>

#include "base/saved_endpoints.h"
#include "library/client.h"

enum {
    /* How long an attempt runs before the next one starts. */
    PREFERRED_DELAY_MS = 750,
    FIRST_DELAY_MS = 250,
    FURTHER_DELAY_MS = 100,
    URGENT_DELAY_MS = 50, /* after a failed health check, which has taken half of the time */

    /* The same for the next attempt to the same address. */
    PROXY_DELAY_MS = 250,
    UNKNOWN_DELAY_MS = 500, /* it is more likely a distant or busy node */

    TRIAL_MS = 2000,             /* doubled after each of the first two failures */
    LEADERLESS_ATTEMPTS_MAX = 3, /* replaces ATTEMPTS_MAX while the current node answers */
    REFRESH_MS = 1000,
};

static void stop_dials(struct endpoint *endpoint) {
    for (size_t i = 0; i < ATTEMPTS_MAX; i++)
        dial_stop(&endpoint->dials[i]);
}

void search_stop(struct raftkv_client *client) {
    struct connection *connection, *next;
    struct endpoint *endpoint;

    client->seeks_leader = false;
    client->preferred = NULL;
    client->attempt_at = client->refresh_at = 0;
    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        stop_dials(endpoint);
    }
    for (connection = TAILQ_FIRST(&client->connections); connection; connection = next) {
        next = TAILQ_NEXT(connection, entry);
        if (connection->on_trial)
            client_close(connection);
    }
}

static void adopt(struct connection *connection) {
    struct raftkv_client *client = connection->client;
    struct endpoint *endpoint = endpoints_find(client, connection->address);

    if (endpoint)
        endpoint->tried = ++client->attempts; /* when it fails, all others come first */
    connection->on_trial = connection->awaits_handshake = false;
    search_stop(client);
    client->current = connection;
    connection_log_in(connection);
}

/* ---- the trial ---- */

static void take_leader(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct connection *connection = data;

    (void)response;
    connection->awaits_leader = false;
    if (!connection->on_trial || !connection->is_accepted)
        return;
    /* A node without a leader is better than none, but no better than the current one. */
    if (!leader_is_confirmed(failure) && connection->client->current) {
        client_lost(connection, failure, true);
        return;
    }
    client_evacuate(connection->client);
    adopt(connection);
}

static bool needs_leader(const struct raftkv_client *client) {
    return client->seeks_leader && endpoints_count(client) > 1;
}

static void ask_for_leader(struct connection *connection) {
    if (!connection->awaits_leader)
        connection_ask_for_leader(connection, take_leader);
    connection->awaits_leader = true;
}

static bool all_others_have_failed(const struct endpoint *endpoint) {
    const struct endpoint *other;

    TAILQ_FOREACH(other, &endpoint->client->endpoints, entry) {
        if (other != endpoint && other->origin != ORIGIN_NONE && other->failures == 0)
            return false;
    }
    return true;
}

/* A restore gives the cluster a new id. So another cluster is accepted at an address that the user
 * has chosen, but only when the known cluster cannot be reached. */
static bool is_acceptable(const struct connection *connection, const Raftkv__V1__Response *response,
                          const struct failure *failure) {
    const struct raftkv_client *client = connection->client;
    const struct endpoint *endpoint = endpoints_find(client, connection->address);

    if (client->cluster_id == 0 ||
        (!failure && response->members->cluster_id == client->cluster_id))
        return true;
    return endpoint && endpoint->origin >= ORIGIN_SAVED &&
           (needs_login(failure) || (!client->current && all_others_have_failed(endpoint)));
}

static void take_members(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct connection *connection = data;
    struct failure foreign = {0};

    if (!connection->on_trial)
        return;
    if (!*response) {
        connection_time_out(connection);
        return;
    }
    if (!is_acceptable(connection, *response, failure)) {
        failure_set(&foreign, ERROR_UNAVAILABLE, "%s is not known to be in the same cluster.",
                    connection->address);
        connection->stage = STAGE_CLUSTER;
        client_lost(connection, &foreign, true);
        return;
    }
    if (!failure)
        members_learn(connection, (*response)->members);
    connection->is_accepted = true;
    if (needs_leader(connection->client))
        ask_for_leader(connection);
    else
        adopt(connection);
}

static void begin_trial(struct connection *connection, const struct endpoint *endpoint) {
    const struct raftkv_client *client = connection->client;

    connection->on_trial = true;
    if (endpoint->origin != ORIGIN_GIVEN || endpoints_count(client) > 1 || client->seeks_leader) {
        members_ask(connection, (uint32_t)TRIAL_MS << MIN(endpoint->failures, 2), take_members);
        if (needs_leader(client))
            ask_for_leader(connection);
    } else if (connection->tls) {
        connection->awaits_handshake = true;
    } else {
        adopt(connection);
    }
}

void search_check_handshakes(struct raftkv_client *client) {
    struct connection *connection;

    TAILQ_FOREACH(connection, &client->connections, entry) {
        if (connection->awaits_handshake && tls_is_open(connection->tls)) {
            adopt(connection);
            return;
        }
    }
}

static void on_dialled(struct dial *dial, int fd, const char *reason) {
    struct endpoint *endpoint = dial->data;
    struct raftkv_client *client = endpoint->client;
    struct connection *connection = NULL;
    struct failure failure = {0};

    if (fd < 0)
        failure_set(&failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint->address, reason);
    else
        connection = connection_new(client, fd, endpoint->address, &failure);
    if (!connection) {
        stop_dials(endpoint); /* their timeouts would count against later calls */
        client_dial_failed(dial, fd < 0 ? STAGE_DIAL : STAGE_TLS, &failure);
        return;
    }
    TAILQ_INSERT_TAIL(&client->connections, connection, entry);
    begin_trial(connection, endpoint);
}

/* ---- attempts ---- */

static size_t attempts_allowed(const struct endpoint *endpoint) {
    const struct raftkv_client *client = endpoint->client;

    if (!client->members)
        return client->current || endpoint->origin == ORIGIN_NONE ? 1 : ATTEMPTS_MAX;
    if (endpoint_list_has(client->members, endpoint->address))
        return 1;
    return client->current ? LEADERLESS_ATTEMPTS_MAX : ATTEMPTS_MAX;
}

/* Returns the dial for another attempt, or NULL if there is no room for one. */
static struct dial *find_dial(struct endpoint *endpoint) {
    struct dial *idle = NULL;

    if (endpoint_count_dials(endpoint) + endpoint_count_connections(endpoint) >=
        attempts_allowed(endpoint))
        return NULL;
    for (struct dial *dial = endpoint->dials; dial < endpoint->dials + ATTEMPTS_MAX; dial++) {
        if (dial->lookup) /* one thread is enough for a slow resolver */
            return dial->done ? NULL : dial;
        if (!dial->done)
            idle = dial;
    }
    return idle;
}

static struct endpoint *choose(struct raftkv_client *client, uint64_t now) {
    struct endpoint *endpoint, *chosen = NULL;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        /* While there is a current node, each failed health check permits one round. */
        if (endpoint->origin == ORIGIN_NONE || !find_dial(endpoint) ||
            (client->current && endpoint->failures > 0))
            continue;
        if (endpoint->retry_at > now)
            loop_wake(&client->loop, endpoint->retry_at);
        else if (!chosen || endpoint->tried < chosen->tried)
            chosen = endpoint;
    }
    return chosen;
}

static void attempt(struct endpoint *endpoint, uint64_t now, uint64_t delay) {
    struct raftkv_client *client = endpoint->client;
    struct dial *dial = find_dial(endpoint);

    endpoint->tried = ++client->attempts;
    endpoint->retry_at = now + (client->members ? PROXY_DELAY_MS : UNKNOWN_DELAY_MS);
    client->attempt_at = now + delay;
    loop_wake(&client->loop, client->attempt_at);
    dial->data = endpoint;
    dial_address(dial, &client->loop, endpoint->address, on_dialled);
}

/* Calls that have to stay with a silent node count too; see client_evacuate(). */
static bool is_needed(const struct raftkv_client *client) {
    if (client->seeks_leader)
        return client->calls > 0;
    return !client->current && !TAILQ_EMPTY(&client->waiting);
}

void search_turn(struct raftkv_client *client, uint64_t now) {
    struct endpoint *endpoint = TAKE(client->preferred);

    if (endpoint && find_dial(endpoint))
        attempt(endpoint, now, PREFERRED_DELAY_MS);
    if (!is_needed(client))
        return;
    if (client->attempt_at > now) {
        loop_wake(&client->loop, client->attempt_at);
        return;
    }
    if (client->refresh_at <= now) {
        client->refresh_at = now + REFRESH_MS;
        endpoints_refresh(client);
    }
    endpoint = choose(client, now);
    if (endpoint && client->seeks_leader)
        attempt(endpoint, now, URGENT_DELAY_MS);
    else if (endpoint)
        attempt(endpoint, now, client->attempt_at == 0 ? FIRST_DELAY_MS : FURTHER_DELAY_MS);
}

void search_woken(struct raftkv_client *client) {
    struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        for (size_t i = 0; i < ATTEMPTS_MAX; i++)
            dial_woken(&endpoint->dials[i]);
    }
}
