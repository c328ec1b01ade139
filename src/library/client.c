/* A client: which node it talks to, and what it does in a turn of the loop. */
#include <errno.h>
#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "library/client.h"
#include "library/lock.h"
#include "library/mirror.h"
#include "library/session.h"
#include "library/watch.h"

#define DEFAULT_ENDPOINT "127.0.0.1:4711"

enum {
    TIMEOUT_DEFAULT_MS = 20000,
    ROUND_DELAY_MIN_MS = 50, /* after all endpoints have failed, ... */
    ROUND_DELAY_MAX_MS = 1000,
};

/* ---- endpoints ---- */

static void next_endpoint(struct raftkv_client *client) {
    client->current_endpoint = (client->current_endpoint + 1) % client->endpoints_count;
}

/* No endpoint is of use now: who has not asked to wait is told so. */
static void give_up(struct raftkv_client *client) {
    struct call_list *const lists[] = {&client->waiting, &client->delayed};

    for (size_t i = 0; i < 2; i++) {
        struct raftkv_pending *call, *next;

        for (call = TAILQ_FIRST(lists[i]); call; call = next) {
            next = TAILQ_NEXT(call, entry);
            if (!call->patient && !call->outcome_unknown && !client->waits_for_nodes)
                call_fail(call, &client->unreachable);
        }
    }
}

/* The current endpoint can't be reached, or has given no answer at all. */
static void note_failed(struct raftkv_client *client, bool may_do_better) {
    size_t rounds = client->failed++ / client->endpoints_count;
    uint64_t delay = (uint64_t)ROUND_DELAY_MIN_MS << (rounds < 6 ? rounds : 6);

    next_endpoint(client);
    client->hopeful |= may_do_better;
    if (client->failed % client->endpoints_count != 0)
        return;
    client->dial_at = loop_now() + (delay < ROUND_DELAY_MAX_MS ? delay : ROUND_DELAY_MAX_MS);
    if (!client->hopeful)
        give_up(client);
    client->hopeful = false;
}

/* Calls that wait for a node hear why the last one was no use. */
static void tell_waiting(struct raftkv_client *client) {
    struct raftkv_pending *call, *next;

    for (call = TAILQ_FIRST(&client->waiting); call; call = next) {
        next = TAILQ_NEXT(call, entry);
        if (call->watch && watch_missed(call))
            continue;
        call->asked = false;
        if (call->reason)
            *call->reason = client->unreachable;
    }
}

static void on_dialled(struct dial *dial, const struct endpoint *endpoint, int fd,
                       const char *reason) {
    struct raftkv_client *client = container_of(dial, struct raftkv_client, dial);
    struct connection *connection = NULL;
    struct failure failure = {0};

    if (fd < 0)
        failure_set(&failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint->address, reason);
    else
        connection = connection_new(client, fd, endpoint->address, &failure);
    if (connection) {
        TAILQ_INSERT_TAIL(&client->connections, connection, entry);
        client->current = connection;
        connection_log_in(connection);
        return;
    }
    if (endpoint == &client->leader)
        return; /* the current node forwards what the leader has to do */
    client->unreachable = failure;
    tell_waiting(client);
    note_failed(client, endpoint->lookup != NULL); /* its name is still looked up */
}

void client_leave(struct connection *connection) {
    struct raftkv_client *client = connection->client;

    bool is_only_one = client->endpoints_count == 1 &&
                       strcmp(connection->address, client->endpoints[0].address) == 0;

    if (client->current != connection || is_only_one)
        return;
    client->current = NULL;
    next_endpoint(client);
}

void client_abandon(struct connection *connection, const struct failure *failure) {
    struct raftkv_client *client = connection->client;
    struct call_list *const lists[] = {&connection->sent, &connection->watches};

    connection->abandoned = true;
    if (client->current == connection) {
        client->current = NULL;
        next_endpoint(client);
    }
    for (size_t i = 0; i < 2; i++) {
        struct raftkv_pending *call, *next;

        for (call = TAILQ_FIRST(lists[i]); call; call = next) {
            next = TAILQ_NEXT(call, entry);
            if (!call->here && (call->moves || call_repeats(call)))
                call_lost(call, failure, false);
        }
    }
}

void client_lost(struct connection *connection, const struct failure *failure, bool untouched) {
    struct raftkv_client *client = connection->client;
    /* A node that is stopped may be back at once; one with too many connections takes longer. */
    bool may_do_better = failure->code == ERROR_BUSY || client->failed < client->endpoints_count;
    struct raftkv_pending *call;

    if (connection->source.fd < 0)
        return;
    loop_close(&client->loop, &connection->source);
    TAILQ_REMOVE(&client->connections, connection, entry);
    TAILQ_INSERT_TAIL(&client->closed, connection, entry);
    client->unreachable = *failure;
    while ((call = TAILQ_FIRST(&connection->sent)))
        call_lost(call, failure, untouched);
    while ((call = TAILQ_FIRST(&connection->watches)))
        call_lost(call, failure, untouched);
    while ((call = TAILQ_FIRST(&connection->output)))
        call_lost(call, failure, true);
    if (client->current != connection)
        return;
    client->current = NULL;
    if (connection->useful)
        next_endpoint(client);
    else
        note_failed(client, may_do_better);
}

/* ---- a turn of the loop ---- */

static void dispatch(struct raftkv_client *client) {
    struct raftkv_pending *call;

    if (TAILQ_EMPTY(&client->waiting))
        return;
    if (client->current)
        connection_refresh(client->current);
    if (client->current) {
        while (!client->current->logs_in && (call = TAILQ_FIRST(&client->waiting)))
            connection_send(client->current, call);
    } else if (client->dial_at > loop_now()) {
        loop_wake(&client->loop, client->dial_at);
    } else if (!client->dial.endpoint) {
        dial_start(&client->dial, &client->endpoints[client->current_endpoint]);
    }
}

static bool on_expected(struct loop *loop) {
    const struct raftkv_client *client = container_of(loop, struct raftkv_client, loop);

    return client->current && !TAILQ_EMPTY(&client->current->sent) &&
           connection_receive(client->current);
}

static void on_woken(struct loop *loop) {
    struct raftkv_client *client = container_of(loop, struct raftkv_client, loop);

    dial_woken(&client->dial);
    calls_woken(client, loop_now());
}

static bool is_idle(const struct connection *connection) {
    return TAILQ_EMPTY(&connection->output) && TAILQ_EMPTY(&connection->sent) &&
           TAILQ_EMPTY(&connection->watches);
}

static void free_closed(struct raftkv_client *client) {
    struct connection *connection;

    while ((connection = TAILQ_FIRST(&client->closed))) {
        TAILQ_REMOVE(&client->closed, connection, entry);
        connection_free(connection);
    }
}

static void on_turned(struct loop *loop) {
    struct raftkv_client *client = container_of(loop, struct raftkv_client, loop);
    struct connection *connection, *next;
    uint64_t now = loop_now();

    for (connection = TAILQ_FIRST(&client->connections); connection; connection = next) {
        next = TAILQ_NEXT(connection, entry);
        connection_check_handshake(connection, now);
    }
    do {
        calls_deliver(client);
        sessions_turn(client, now);
        locks_turn(client);
    } while (!TAILQ_EMPTY(&client->ended));
    leader_check(client, now);
    dispatch(client);
    for (connection = TAILQ_FIRST(&client->connections); connection; connection = next) {
        next = TAILQ_NEXT(connection, entry);
        connection_flush(connection);
        connection_check(connection, now);
        if (connection != client->current && is_idle(connection)) {
            TAILQ_REMOVE(&client->connections, connection, entry);
            connection_free(connection);
        }
    }
    /* Calls that have ended may still point to their connection. */
    if (TAILQ_EMPTY(&client->ended))
        free_closed(client);
    else
        loop_wake(&client->loop, 0);
}

/* ---- its life ---- */

static void free_endpoints(struct raftkv_client *client) {
    for (size_t i = 0; i < client->endpoints_count; i++)
        endpoint_deinit(&client->endpoints[i]);
    free(client->endpoints);
    endpoint_deinit(&client->leader);
}

/* Returns 0 or -EINVAL. */
static int read_endpoints(struct raftkv_client *client, const char *text) {
    _cleanup_free_ char *copy = xstrdup(text);
    char *rest = copy, *address;

    while ((address = strsep(&rest, ", \t\n"))) {
        size_t size = (client->endpoints_count + 1) * sizeof *client->endpoints;

        if (!*address)
            continue;
        if (!address_valid(address))
            return -EINVAL;
        client->endpoints = xrealloc(client->endpoints, size);
        client->endpoints[client->endpoints_count++] =
            (struct endpoint){.address = xstrdup(address)};
    }
    return client->endpoints_count > 0 ? 0 : -EINVAL;
}

static const char *default_endpoints(void) {
    const char *variable = getenv("RAFTKV_ENDPOINTS");

    return variable && *variable ? variable : DEFAULT_ENDPOINT;
}

int raftkv_client_new(struct raftkv_client **ret, const char *endpoints) {
    struct raftkv_client *client = xcalloc(1, sizeof *client);
    int r = read_endpoints(client, endpoints ? endpoints : default_endpoints());

    if (r == 0)
        r = loop_init(&client->loop);
    if (r < 0) {
        free_endpoints(client);
        free(client);
        return r;
    }
    client->loop.expect = on_expected;
    client->loop.woken = on_woken;
    client->loop.turned = on_turned;
    dial_init(&client->dial, &client->loop, on_dialled);
    TAILQ_INIT(&client->connections);
    TAILQ_INIT(&client->closed);
    TAILQ_INIT(&client->waiting);
    TAILQ_INIT(&client->delayed);
    TAILQ_INIT(&client->ended);
    TAILQ_INIT(&client->locks);
    client->deadline = LOOP_NEVER;
    client->timeout_ms = TIMEOUT_DEFAULT_MS;
    client->failure.message = "";
    *ret = client;
    return 0;
}

static void free_calls(struct call_list *list) {
    struct raftkv_pending *call;

    while ((call = TAILQ_FIRST(list)))
        call_free(call);
}

/* What ends leases goes out if that is possible at once: then others need not wait for the end of
 * their time. */
static void end_sessions(struct raftkv_client *client) {
    struct raftkv_pending *call, *next;

    free_calls(&client->waiting);
    sessions_drop(client);
    if (!client->current)
        return;
    for (call = TAILQ_FIRST(&client->current->output); call; call = next) {
        next = TAILQ_NEXT(call, entry);
        call_free(call); /* but for the rest of what is partly written */
    }
    while ((call = TAILQ_FIRST(&client->waiting)))
        connection_send(client->current, call);
    connection_finish(client->current);
}

/* After it no callback is called. */
static void drop(struct raftkv_client *client) {
    struct connection *connection;

    dial_stop(&client->dial);
    mirrors_drop(client);
    locks_drop(client);
    end_sessions(client);
    client->current = NULL;
    free_calls(&client->waiting);
    free_calls(&client->delayed);
    free_calls(&client->ended);
    while ((connection = TAILQ_FIRST(&client->connections))) {
        loop_close(&client->loop, &connection->source);
        free_calls(&connection->sent);
        free_calls(&connection->watches);
        free_calls(&connection->output);
        TAILQ_REMOVE(&client->connections, connection, entry);
        TAILQ_INSERT_TAIL(&client->closed, connection, entry);
    }
}

struct raftkv_client *raftkv_client_free(struct raftkv_client *client) {
    if (!client)
        return NULL;
    drop(client);
    if (client->loop.turning) {
        client->freed = true;
        return NULL;
    }
    free_closed(client);
    loop_deinit(&client->loop);
    free_endpoints(client);
    secure_files_deinit(&client->files);
    raftkv_client_set_user(client, NULL, NULL);
    free(client->message);
    free(client);
    return NULL;
}

void raftkv_client_set_timeout(struct raftkv_client *client, uint32_t milliseconds) {
    client->timeout_ms = milliseconds;
}

void raftkv_client_set_tls(struct raftkv_client *client, const char *authority,
                           const char *certificate, const char *key) {
    secure_files_set(&client->files, authority, certificate, key);
}

void raftkv_client_set_wait_for_nodes(struct raftkv_client *client, int wait) {
    client->waits_for_nodes = wait != 0;
}

void raftkv_client_set_follow_leader(struct raftkv_client *client, int follow) {
    client->follow_leader = follow != 0;
    client->leader_at = 0;
}

/* ---- the caller's loop ---- */

int raftkv_client_descriptor(const struct raftkv_client *client) {
    return client->loop.epoll;
}

int raftkv_client_wait(struct raftkv_client *client, int milliseconds) {
    int r;

    if (client->loop.turning)
        return -EDEADLK;
    r = loop_turn(&client->loop, milliseconds);
    if (!client->freed)
        return r;
    raftkv_client_free(client);
    return -ECANCELED;
}

int raftkv_client_process(struct raftkv_client *client) {
    return raftkv_client_wait(client, 0);
}
