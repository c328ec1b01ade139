/* What happens to calls when a node cannot be reached, hangs or closes the connection. */
#include <sys/param.h>

#include "library/client.h"

enum {
    RETRY_DELAY_MIN_MS = 50, /* for an endpoint that has failed */
    RETRY_DELAY_MAX_MS = 1000,
    LAST_CHANCE_MS = 750,
};

/* ---- endpoints that fail ---- */

/* A TLS error says more than a refused connection, and an address that the user has chosen says
 * more than a learned one. */
static const struct failure *most_telling(const struct endpoint *best) {
    const struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &best->client->endpoints, entry) {
        if (endpoint->failures > 0 &&
            (endpoint->stage != best->stage
                 ? endpoint->stage > best->stage
                 : endpoint->origin >= ORIGIN_SAVED && best->origin < ORIGIN_SAVED))
            best = endpoint;
    }
    return &best->failure;
}

/* Once all endpoints have failed, fails the calls that are not meant to wait for a node. */
static void give_up_if_exhausted(struct raftkv_client *client) {
    struct call_list *const lists[] = {&client->waiting, &client->delayed};
    struct endpoint *endpoint;

    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        if (endpoint->origin != ORIGIN_NONE && !endpoint->is_exhausted)
            return;
    }
    TAILQ_FOREACH(endpoint, &client->endpoints, entry) {
        endpoint->is_exhausted = false;
    }
    for (size_t i = 0; i < 2; i++) {
        struct raftkv_pending *call, *next;

        for (call = TAILQ_FIRST(lists[i]); call; call = next) {
            next = TAILQ_NEXT(call, entry);
            if (call->give_up >= GIVE_UP_IF_UNREACHABLE && !call->outcome_unknown &&
                !client->waits_for_nodes)
                client_call_fail(call, &client->unreachable);
        }
    }
}

/* Gives the waiting calls the reason why they have no node. */
static void tell_waiting(const struct endpoint *endpoint) {
    struct raftkv_client *client = endpoint->client;
    struct raftkv_pending *call, *next;

    for (call = TAILQ_FIRST(&client->waiting); call; call = next) {
        next = TAILQ_NEXT(call, entry);
        if (endpoint->failures == 1 && call_missed(call))
            continue;
        call->reached_node =
            client->unreachable.code != ERROR_UNAVAILABLE &&
            client->unreachable.code != ERROR_INVALID_ARGUMENT; /* about the local TLS files */
        if (call->reason)
            *call->reason = client->unreachable;
    }
}

/* `had_calls`: they have been told by call_lost(). */
static void note_failure(struct endpoint *endpoint, enum stage stage, const struct failure *failure,
                         bool had_calls) {
    struct raftkv_client *client = endpoint->client;
    uint64_t delay = (uint64_t)RETRY_DELAY_MIN_MS << MIN(endpoint->failures, 6);

    if (!had_calls)
        client->attempt_at = 0;
    if (endpoint->origin == ORIGIN_NONE)
        return;
    endpoint->failures++;
    endpoint->retry_at = loop_now() + MIN(delay, RETRY_DELAY_MAX_MS);
    endpoint->stage = stage;
    endpoint->failure = *failure;
    if (client->current)
        return;
    client->unreachable = *most_telling(endpoint);
    if (!had_calls)
        tell_waiting(endpoint);
    give_up_if_exhausted(client);
}

void client_dial_failed(const struct dial *dial, enum stage stage, const struct failure *failure) {
    struct endpoint *endpoint = dial->data;

    /* Its name may still be resolved, or another attempt may still pass. */
    endpoint->is_exhausted = !dial->lookup && endpoint_count_connections(endpoint) == 0;
    note_failure(endpoint, stage, failure, false);
}

/* The connection has ended before it answered a call. */
static void note_unanswered(const struct connection *connection, const struct failure *failure) {
    struct endpoint *endpoint = endpoints_find(connection->client, connection->address);

    if (!endpoint)
        return;
    /* A node that has stopped may be back at once. One that is busy or slow is worth waiting for,
     * and so is another cluster that search.c accepts as the last resort. */
    endpoint->is_exhausted =
        endpoint->failures > 0 && failure->code != ERROR_BUSY && failure->code != ERROR_TIMEOUT &&
        !(connection->stage == STAGE_ANSWER && endpoint_count_connections(endpoint) > 0) &&
        !(connection->stage == STAGE_CLUSTER && endpoint->origin >= ORIGIN_SAVED);
    /* A port that requires TLS ends a plain connection with Unauthenticated. */
    note_failure(endpoint, failure->code == ERROR_UNAUTHENTICATED ? STAGE_TLS : connection->stage,
                 failure, !connection->on_trial);
}

/* ---- connections that fail ---- */

void client_abandon(struct connection *connection, const struct failure *failure) {
    struct call_list *const lists[] = {&connection->sent, &connection->watches,
                                       &connection->output};

    connection->abandoned = true;
    connection->client->seeks_leader |= connection->client->current == connection;
    client_release(connection);
    for (size_t i = 0; i < 3; i++) {
        struct raftkv_pending *call, *next;

        for (call = TAILQ_FIRST(lists[i]); call; call = next) {
            bool untouched = !call_is_sent(call);

            next = TAILQ_NEXT(call, entry);
            if (!call->is_rest && call_may_retry(call, call->may_move || untouched))
                call_lost(call, failure, untouched);
        }
    }
}

/* A write without a session cannot move, and would block its program for the whole timeout. */
static void limit_writes(struct call_list *list) {
    struct raftkv_pending *call;

    TAILQ_FOREACH(call, list, entry) {
        if (fits_a_session(call->kind))
            call_set_deadline(call, MIN(call->deadline, loop_now() + LAST_CHANCE_MS));
    }
}

void client_evacuate(struct raftkv_client *client) {
    struct connection *connection;
    struct failure failure = {0};

    if (client->current) {
        failure_set(&failure, ERROR_NO_LEADER, "%s has no leader.", client->current->address);
        client_abandon(client->current, &failure);
    }
    TAILQ_FOREACH(connection, &client->connections, entry) {
        if (!connection->abandoned)
            continue;
        limit_writes(&connection->sent);
        limit_writes(&connection->output);
    }
}

/* A watch waits for nodes once it has a revision from the cluster. */
static void fail_watches(struct call_list *list, const struct failure *failure) {
    struct raftkv_pending *call, *next;

    for (call = TAILQ_FIRST(list); call; call = next) {
        next = TAILQ_NEXT(call, entry);
        if (!call->streams || call->is_rest || call->give_up != GIVE_UP_AT_DEADLINE)
            continue;
        call->hooks->cancelled(call);
        call->reached_node = true;
        client_call_fail(call, failure);
    }
}

void client_fail_watches(struct raftkv_client *client, const struct failure *failure) {
    struct connection *connection;

    fail_watches(&client->waiting, failure);
    fail_watches(&client->delayed, failure);
    TAILQ_FOREACH(connection, &client->connections, entry) {
        fail_watches(&connection->output, failure);
        fail_watches(&connection->watches, failure);
    }
}

void client_lost(struct connection *connection, const struct failure *failure, bool untouched) {
    struct raftkv_client *client = connection->client;
    bool was_current = client->current == connection;
    struct raftkv_pending *call;

    if (connection->source.fd < 0)
        return;
    loop_close(&client->loop, &connection->source);
    TAILQ_REMOVE(&client->connections, connection, entry);
    TAILQ_INSERT_TAIL(&client->closed, connection, entry);
    while ((call = TAILQ_FIRST(&connection->sent)))
        call_lost(call, failure, untouched);
    while ((call = TAILQ_FIRST(&connection->watches)))
        call_lost(call, failure, untouched);
    while ((call = TAILQ_FIRST(&connection->output)))
        call_lost(call, failure, true);
    client_release(connection);
    if (was_current)
        client->unreachable = *failure;
    if (connection->on_trial || (was_current && !connection->has_answered))
        note_unanswered(connection, failure);
    connection->on_trial = false;
}

void client_close(struct connection *connection) {
    static const struct failure unneeded = {.code = ERROR_UNAVAILABLE};

    connection->on_trial = false;
    client_lost(connection, &unneeded, true);
}
