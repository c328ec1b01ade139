/*
 * search: starts connection attempts while the client needs a node. The attempts overlap, so a
 * candidate that is silent or hung does not keep the client from the others (RFC 8305, section 5).
 *
 * candidates.c decides the order of the attempts, pace.c decides the time between them, and trial.c
 * picks the winner.
 *
 * An address may belong to a load balancer, which can send each connection to a different node. So
 * a client keeps its seven oldest and four newest attempts to one address open.
 */
#include <errno.h>
#include <unistd.h>

#include "library/nodes/nodes.h"

enum {
    PREFERRED_DELAY_MS = 750, /* how long only the preferred endpoint is tried */
    REFRESH_MS = 1000,
    OLDEST_KEPT = ATTEMPTS_MAX - 1,
    NEWEST_KEPT = 4,
    /* A node also falls silent if the path to it drops large packets. A trial has only small ones,
     * so it would choose such paths again and again. Segments of this size fit through tunnels, and
     * within the smallest MTU that IPv6 allows. */
    SAFE_SEGMENT_SIZE = 1024,
    KEEPALIVE_IDLE_S = 30,
    KEEPALIVE_INTERVAL_S = 5,
};

/* ---- who needs a node ---- */

enum demand { DEMAND_NONE, DEMAND_WATCHES, DEMAND_CALLS };

static void add_demand(enum demand *demand, const struct list *list) {
    LIST_EACH (const struct raftkv_pending, call, list, entry) {
        if (*demand == DEMAND_CALLS)
            return;
        if (call->retry != RETRY_NEVER && !call->is_rest)
            *demand = call_is_running_watch(call) ? DEMAND_WATCHES : DEMAND_CALLS;
    }
}

static enum demand find_demand(const struct raftkv_client *client) {
    enum demand demand = DEMAND_NONE;

    if (client->current && !client->seeks_leader)
        return second_opinion_is_wanted(client) ? DEMAND_CALLS : DEMAND_NONE;
    /* A live session needs a node now. By the time of its next renewal, the nodes may have long
     * queues. */
    if (sessions_any_alive(client))
        return DEMAND_CALLS;
    add_demand(&demand, &client->waiting);
    if (!client->seeks_leader)
        return demand;
    /* Calls that have to stay with a silent node count too; see client_evacuate(). */
    add_demand(&demand, &client->delayed);
    LIST_EACH (const struct connection, connection, &client->connections, entry) {
        add_demand(&demand, &connection->output);
        add_demand(&demand, &connection->sent);
        add_demand(&demand, &connection->watches);
    }
    return demand;
}

static enum pace choose_pace(const struct raftkv_client *client, enum demand demand) {
    if (client->seeks_leader || second_opinion_is_wanted(client))
        return demand == DEMAND_CALLS ? PACE_URGENT : PACE_NORMAL;
    return demand == DEMAND_CALLS ? PACE_NORMAL : PACE_PATIENT;
}

/* ---- attempts ---- */

/* Limits the open attempts to the candidate's address. The oldest ones keep their places in the
 * node's queue, and the newest ones get time for a slow line. */
static void make_room(const struct candidate *candidate) {
    struct connection *middle = NULL;
    size_t count = 0;

    LIST_EACH (struct connection, connection, &candidate->endpoint->client->connections, entry) {
        if (connection_is_attempt(connection) &&
            socket_addresses_equal(&connection->peer, &candidate->address) &&
            count++ == OLDEST_KEPT)
            middle = connection;
    }
    if (count >= OLDEST_KEPT + NEWEST_KEPT)
        client_close(middle);
}

static void on_dialled(struct dial *dial, int result) {
    struct candidate *candidate = dial->data;
    const struct endpoint *endpoint = candidate->endpoint;
    struct connection *connection = NULL;
    struct failure failure = {0};

    if (result < 0) {
        failure_set(&failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint->address, strerror(-result));
        failure.fault = connect_fault_of_errno(result);
    } else {
        connection = connection_new(endpoint->client, result, endpoint->address,
                                    find_demand(endpoint->client) == DEMAND_WATCHES, &failure);
    }
    if (!connection) {
        /* Stop the other dials, whose timeouts would count against later calls. The patient one
         * outlasts a timeout. */
        for (size_t i = result == -ETIMEDOUT ? 1 : 0; i < DIALS_MAX; i++)
            dial_stop(&candidate->dials[i]);
        client_dial_failed(candidate, result < 0 ? STAGE_DIAL : STAGE_LOCAL, &failure);
        return;
    }
    make_room(candidate);
    connection->peer = candidate->address;
    connection->number = candidates_next_number(endpoint->client);
    connection->segment_size = dial->segment_size;
    list_append(&endpoint->client->connections, &connection->entry);
    trial_begin(connection);
}

/* Returns a connection to this address that client_keep() has kept open, or NULL. Skips
 * connections that still have watches: the node may have refused a further watch there because the
 * connection is at its limit, and would refuse it again. */
static struct connection *find_kept(const struct candidate *candidate, uint64_t now) {
    LIST_EACH (struct connection, connection, &candidate->endpoint->client->connections, entry) {
        if (connection->kept_until > now && !connection->on_trial && !connection->abandoned &&
            list_empty(&connection->watches) &&
            socket_addresses_equal(&connection->peer, &candidate->address))
            return connection;
    }
    return NULL;
}

/* A TLS handshake has large packets too. */
static bool awaits_handshake(const struct raftkv_client *client) {
    LIST_EACH (const struct connection, connection, &client->connections, entry) {
        if (connection_in_handshake(connection))
            return true;
    }
    return false;
}

static void start_dial(struct candidate *candidate) {
    struct raftkv_client *client = candidate->endpoint->client;
    const bool follows_silence =
        client->seeks_leader || second_opinion_is_wanted(client) || awaits_handshake(client);

    for (struct dial *dial = candidate->dials; dial < candidate->dials + DIALS_MAX; dial++) {
        if (dial->done)
            continue;
        dial->data = candidate;
        dial->is_patient = dial == candidate->dials;
        dial->segment_size = follows_silence ? SAFE_SEGMENT_SIZE : 0;
        dial_address(dial, &client->loop, &candidate->address, on_dialled);
        return;
    }
}

static void attempt(struct candidate *candidate, uint64_t now) {
    struct raftkv_client *client = candidate->endpoint->client;
    struct connection *kept = find_kept(candidate, now);

    candidate->tried = candidates_next_number(client);
    client->jitter_percent = jitter(100);
    if (kept)
        trial_begin(kept);
    else if (candidate_is_resolved(candidate))
        start_dial(candidate);
    else
        name_look_up(candidate->endpoint);
    loop_wake(&client->loop, 0); /* to schedule the next attempt */
}

static bool is_available(const struct candidate *candidate, enum pace pace, uint64_t now) {
    const struct endpoint *endpoint = candidate->endpoint;
    struct raftkv_client *client = endpoint->client;

    /* While the client has a current node, each other address is tried only once for each failed
     * leader check (health.c). */
    if (endpoint->origin == ORIGIN_NONE || (client->current && candidate->failures > 0) ||
        second_opinion_excludes(candidate))
        return false;
    if (!candidate_is_resolved(candidate) && endpoint->lookup)
        return candidate->failures == 0 && name_awaited_until(endpoint) > now;
    return loop_is_due(&client->loop, candidate->retry_at, now) &&
           loop_is_due(&client->loop, pace_next_attempt_at(candidate, pace), now);
}

static struct candidate *choose(const struct raftkv_client *client, enum pace pace, uint64_t now) {
    struct candidate *chosen = NULL;

    CANDIDATES_EACH (candidate, client) {
        if (is_available(candidate, pace, now) && (!chosen || candidate->tried < chosen->tried))
            chosen = candidate;
    }
    return chosen;
}

/* Dials all addresses of the preferred endpoint. Returns false if it is still waiting for the
 * endpoint's name to be resolved. */
static bool attempt_preferred(struct raftkv_client *client, uint64_t now) {
    struct endpoint *endpoint = client->preferred;

    if (endpoint->name && endpoint->lookup_at == 0)
        name_look_up(endpoint);
    if (endpoint->lookup && candidate_unresolved(endpoint))
        return loop_is_due(&client->loop, name_awaited_until(endpoint), now);
    client->preferred = NULL;
    CANDIDATES_EACH (candidate, client) {
        if (candidate->endpoint != endpoint || !candidate_is_resolved(candidate) ||
            pace_next_attempt_at(candidate, PACE_NORMAL) > now)
            continue;
        attempt(candidate, now);
        client->attempt_at = now + PREFERRED_DELAY_MS;
    }
    return true;
}

void search_turn(struct raftkv_client *client, uint64_t now) {
    enum demand demand = find_demand(client);
    enum pace pace = choose_pace(client, demand);
    struct candidate *candidate;

    if (client->current)
        names_refresh(client, false, now);
    if ((client->preferred && !attempt_preferred(client, now)) || demand == DEMAND_NONE)
        return;
    trials_ask_again(client, now);
    if (!loop_is_due(&client->loop, client->attempt_at, now))
        return;
    if (client->refresh_at <= now) {
        client->refresh_at = now + REFRESH_MS;
        endpoints_refresh(client);
        names_refresh(client, true, now);
    }
    loop_wake(&client->loop, client->refresh_at);
    if (!loop_is_due(&client->loop, pace_next_attempt(client, pace), now))
        return;
    candidate = choose(client, pace, now);
    if (candidate && loop_is_due(&client->loop, name_awaited_until(candidate->endpoint), now))
        attempt(candidate, now);
}

void search_woken(struct raftkv_client *client) {
    CANDIDATES_EACH (candidate, client) {
        for (size_t i = 0; i < DIALS_MAX; i++)
            dial_woken(&candidate->dials[i]);
    }
}

int client_dial_again(struct raftkv_client *client, int *ret_fd, struct tls **ret_tls,
                      struct failure *failure) {
    const struct connection *model = client->current;
    const int fd = model ? dial_socket(&model->peer, model->segment_size) : -ENOTCONN;
    int r;

    if (fd < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s.", strerror(-fd));
    r = secure_begin(ret_tls, &client->files, model->address, false, failure);
    if (r != 0) {
        close(fd);
        return r;
    }
    /* The client's own connection does not show that a firewall has forgotten this one. */
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEPALIVE_IDLE_S}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_INTERVAL_S}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
    *ret_fd = fd;
    return 0;
}
