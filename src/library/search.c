/*
 * search: finds the node for new calls. Attempts overlap, so an endpoint that is silent or hung
 * delays the next one only briefly (RFC 8305, section 5).
 *
 * 1. The endpoint that was tried least recently is dialed. The next one follows when an attempt
 *    fails, or after a short delay.
 * 2. A new connection is on trial: it asks for the members, and carries no password or call. The
 *    answer shows that the node runs, and to which cluster it belongs. Addresses are reused, and
 *    one such as 127.0.0.1 means another node on each machine.
 * 3. If the last node was silent or had no leader, the new one must also confirm a leader.
 * 4. The first connection to pass becomes the current one, and the other attempts are cancelled.
 *
 * With only one endpoint there is nothing to choose, so there is no trial.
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

    TRIAL_MS = 2000, /* doubled after each of the first two failures */
    PROXY_TRIALS_MAX = 3,
    REFRESH_MS = 1000,
};

void search_stop(struct raftkv_client *client) {
    struct connection *connection, *next;
    struct endpoint *endpoint;

    client->seeks_leader = false;
    client->preferred = NULL;
    client->attempt_at = client->refresh_at = 0;
    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        dial_stop(&endpoint->dial);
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
    connection->on_trial = false;
    search_stop(client);
    client->current = connection;
    connection_log_in(connection);
}

/* ---- the trial ---- */

static void take_leader(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct connection *connection = data;

    (void)response;
    if (!connection->on_trial)
        return;
    /* A node without a leader is better than none, but no better than the current one. */
    if (!leader_is_confirmed(failure) && connection->client->current) {
        client_lost(connection, failure, true);
        return;
    }
    client_evacuate(connection->client);
    adopt(connection);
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
    if (connection->client->seeks_leader)
        connection_ask_for_leader(connection, take_leader);
    else
        adopt(connection);
}

static void on_dialled(struct dial *dial, int fd, const char *reason) {
    struct endpoint *endpoint = container_of(dial, struct endpoint, dial);
    struct raftkv_client *client = endpoint->client;
    struct connection *connection = NULL;
    struct failure failure = {0};

    if (fd < 0)
        failure_set(&failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint->address, reason);
    else
        connection = connection_new(client, fd, endpoint->address, &failure);
    if (!connection) {
        client_dial_failed(endpoint, fd < 0 ? STAGE_DIAL : STAGE_TLS, &failure);
        return;
    }
    TAILQ_INSERT_TAIL(&client->connections, connection, entry);
    if (endpoint->origin == ORIGIN_GIVEN && endpoints_count(client) == 1) {
        adopt(connection);
        return;
    }
    connection->on_trial = true;
    members_ask(connection, (uint32_t)TRIAL_MS << MIN(endpoint->failures, 2), take_members);
}

/* ---- attempts ---- */

/* Behind an address that is no member's, a load balancer may choose another node each time. */
static bool has_room(const struct endpoint *endpoint) {
    const struct raftkv_client *client = endpoint->client;
    bool is_proxy = client->members && !endpoint_list_has(client->members, endpoint->address);
    const struct connection *connection;
    size_t count = 0;

    TAILQ_FOREACH(connection, &client->connections, entry) {
        count += (connection->on_trial || connection == client->current) &&
                 strcmp(connection->address, endpoint->address) == 0;
    }
    return !endpoint->dial.done && count < (is_proxy ? PROXY_TRIALS_MAX : 1);
}

static struct endpoint *choose(struct raftkv_client *client, uint64_t now) {
    struct endpoint *endpoint, *chosen = NULL;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        /* While there is a current node, each failed health check permits one round. */
        if (endpoint->origin == ORIGIN_NONE || !has_room(endpoint) ||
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

    endpoint->tried = ++client->attempts;
    endpoint->retry_at = now + FIRST_DELAY_MS;
    client->attempt_at = now + delay;
    loop_wake(&client->loop, client->attempt_at);
    dial_address(&endpoint->dial, &client->loop, endpoint->address, on_dialled);
}

/* Calls that have to stay with a silent node count too; see client_evacuate(). */
static bool is_needed(const struct raftkv_client *client) {
    if (client->seeks_leader)
        return client->calls > 0;
    return !client->current && !TAILQ_EMPTY(&client->waiting);
}

void search_turn(struct raftkv_client *client, uint64_t now) {
    struct endpoint *endpoint = TAKE(client->preferred);

    if (endpoint && has_room(endpoint))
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
    if (endpoint)
        attempt(endpoint, now, client->attempt_at == 0 ? FIRST_DELAY_MS : FURTHER_DELAY_MS);
}

void search_woken(struct raftkv_client *client) {
    struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        dial_woken(&endpoint->dial);
    }
}
