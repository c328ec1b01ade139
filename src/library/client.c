/* A client: its lifetime, and what it does in a turn of the loop. */
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "library/keeper.h"
#include "library/nodes/nodes.h"
#include "tls/usable.h"

enum { TIMEOUT_DEFAULT_MS = 20000 };

/* ---- a turn of the loop ---- */

static struct connection *connection_for(const struct raftkv_pending *call) {
    const struct raftkv_client *client = call->client;

    if (call->kind == RAFTKV__V1__REQUEST__BODY_BACKUP && client->backup_source)
        return client->backup_source;
    return client->current;
}

static void dispatch(struct raftkv_client *client) {
    struct raftkv_pending *call;

    if (client->current && !list_empty(&client->waiting))
        connection_refresh(client->current);
    if (!client->current)
        return;
    members_check(client->current);
    if (client->current->needs_cluster_id)
        return;
    while ((call = login_next_call(client->current)) && probe_permits(client->current, call))
        connection_send_call(connection_for(call), call);
}

static bool on_expected(struct loop *loop) {
    const struct raftkv_client *client = container_of(loop, struct raftkv_client, loop);

    return client->current && !list_empty(&client->current->sent) &&
           connection_receive(client->current);
}

static void on_woken(struct loop *loop) {
    struct raftkv_client *client = container_of(loop, struct raftkv_client, loop);
    uint64_t now = loop_now();

    search_woken(client);
    registrations_woken(client, now);
    if (calls_woken(client, now))
        sessions_expire(client, now);
}

static bool is_idle(const struct connection *connection) {
    const struct raftkv_pending *last =
        LIST_BACK(struct raftkv_pending, &connection->output, entry);

    return (!last || last->is_rest) && list_empty(&connection->sent) &&
           list_empty(&connection->watches) && list_empty(&connection->late_answers) &&
           connection != connection->client->backup_source;
}

static void close_if_unused(struct connection *connection, uint64_t now) {
    if (connection == connection->client->current || connection->on_trial || !is_idle(connection))
        return;
    if (loop_is_due(&connection->client->loop, connection->kept_until, now))
        client_close(connection);
}

static void free_closed(struct raftkv_client *client) {
    struct connection *connection;

    while ((connection = LIST_FRONT(struct connection, &client->closed, entry))) {
        list_remove(&connection->entry);
        connection_free(connection);
    }
}

/* Keeps sessions and locks up to date between the program's callbacks. If many responses are
 * waiting, one turn of the loop can last longer than a lease. So renewing a lease, and reporting
 * that it may have expired, cannot wait for the end of the turn. */
static void after_callback(struct raftkv_client *client, uint64_t started) {
    if (!spare_is_due(client))
        return;
    sessions_turn(client, loop_now());
    spare_run(client, started);
    locks_turn(client);
}

/* Updates client->process after a fork, because a program may daemonize and continue in the child.
 * The fork is detected by the ID of the thread's CPU clock, which unlike getpid() needs no system
 * call. */
static void note_process(struct raftkv_client *client) {
    clockid_t clock = 0;

    if (pthread_getcpuclockid(pthread_self(), &clock) == 0 && clock == client->thread_clock)
        return;
    client->thread_clock = clock;
    client->process = getpid();
}

static void on_turned(struct loop *loop) {
    struct raftkv_client *client = container_of(loop, struct raftkv_client, loop);
    uint64_t now = loop_now();

    note_process(client);
    keeper_turn(client);
    do {
        calls_deliver(client);
        watches_turn(client, now);
        sessions_turn(client, now);
        locks_turn(client);
    } while (!list_empty(&client->ended));
    client->after_callback = list_empty(&client->sessions) ? NULL : after_callback;
    spare_trim(client, now);
    replaced_turn(client);
    trials_turn(client, now);
    leader_check(client, now);
    dispatch(client);
    second_opinion_turn(client, now);
    search_turn(client, now);
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        connection_flush(connection);
        connection_check(connection, now);
        close_if_unused(connection, now);
    }
    /* Keep closed connections while there are ended calls, which may still point to them. */
    if (list_empty(&client->ended))
        free_closed(client);
    else
        loop_wake(&client->loop, 0);
}

int client_turn(struct raftkv_client *client, int milliseconds) {
    int r = loop_turn(&client->loop, milliseconds);

    if (!client->freed)
        return r;
    raftkv_client_free(client);
    return -ECANCELED;
}

/* ---- lifetime ---- */

int raftkv_client_new(struct raftkv_client **ret, const char *endpoints) {
    struct raftkv_client *client = xcalloc(1, sizeof *client);
    int r = endpoints_init(client, endpoints);

    if (r == 0 && !endpoints)
        r = client_use_cluster_variable(client);
    if (r == 0)
        r = loop_init(&client->loop);
    if (r < 0) {
        free(client->tls_directory);
        endpoints_deinit(client);
        free(client);
        return r;
    }
    openssl_keep_until_exit();
    client->process = getpid();
    client->loop.expect = on_expected;
    client->loop.woken = on_woken;
    client->loop.turned = on_turned;
    list_init(&client->connections);
    list_init(&client->closed);
    list_init(&client->waiting);
    list_init(&client->delayed);
    list_init(&client->ended);
    list_init(&client->locks);
    list_init(&client->sessions);
    list_init(&client->mirrors);
    list_init(&client->due_locks);
    list_init(&client->registrations);
    list_init(&client->unserved_watches);
    client->deadline = LOOP_NEVER;
    client->timeout_ms = TIMEOUT_DEFAULT_MS;
    client->follow_members = true;
    client->replaced = &client->own_replaced;
    client->failure.message = "";
    *ret = client;
    return 0;
}

static void free_calls(struct list *list) {
    struct raftkv_pending *call;

    while ((call = calls_first(list)))
        call_free(call);
}

static void keep_only_parting(struct list *list) {
    LIST_EACH (struct raftkv_pending, call, list, entry) {
        if (!call->send_on_close && !call->is_rest)
            call_free(call);
    }
}

/* Revokes the leases if that is possible without blocking, so that others need not wait for them to
 * expire. */
static void end_sessions(struct raftkv_client *client) {
    struct raftkv_pending *call;

    sessions_drop(client);
    if (!client->current)
        return;
    keep_only_parting(&client->waiting);
    keep_only_parting(&client->delayed);
    keep_only_parting(&client->current->output);
    while ((call = calls_first(&client->waiting) ?: calls_first(&client->delayed)))
        connection_send_call(client->current, call);
    connection_prepare_close(client->current);
}

/* Ends all activity, without running callbacks. */
static void drop(struct raftkv_client *client) {
    struct connection *connection;

    trials_stop(client);
    mirrors_drop(client);
    locks_drop(client);
    keeper_stop(client);
    registrations_drop(client);
    end_sessions(client);
    spare_trim(client, LOOP_NEVER);
    client->current = NULL;
    free_calls(&client->waiting);
    free_calls(&client->delayed);
    free_calls(&client->ended);
    while ((connection = LIST_FRONT(struct connection, &client->connections, entry))) {
        loop_close(&client->loop, &connection->source);
        free_calls(&connection->sent);
        free_calls(&connection->watches);
        free_calls(&connection->output);
        list_remove(&connection->entry);
        list_append(&client->closed, &connection->entry);
    }
}

struct raftkv_client *raftkv_client_free(struct raftkv_client *client) {
    if (!client)
        return NULL;
    /* A forked child shares the sockets, the epoll set and the timer with its parent. */
    if (client->process != getpid()) {
        loop_deinit(&client->loop);
        client->current = NULL;
    }
    drop(client);
    if (client->loop.turning) {
        client->freed = true;
        return NULL;
    }
    free_closed(client);
    loop_deinit(&client->loop);
    endpoints_deinit(client);
    secure_files_deinit(&client->files);
    raftkv_client_set_user(client, NULL, NULL);
    free(client->local_endpoint);
    free(client->tls_directory);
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
    client_note_route_change(client);
}

void client_set_tls_choice(struct raftkv_client *client, const struct tls_choice *choice) {
    client->files.choice = choice;
    client->files.parsed = tls_credentials_free(client->files.parsed);
}

bool client_certificate_is_overdue(struct raftkv_client *client) {
    return secure_files_are_overdue(&client->files);
}

void client_set_replaced_memory(struct raftkv_client *client, struct replaced_memory *memory) {
    client->replaced = memory;
}

const char *client_known_members(const struct raftkv_client *client) {
    return client->members;
}

void raftkv_client_set_wait_for_nodes(struct raftkv_client *client, int wait) {
    client->waits_for_nodes = wait != 0;
}

void raftkv_client_set_fail_if_refused(struct raftkv_client *client, int fail) {
    client->fails_if_refused = fail != 0;
}

void raftkv_client_set_follow_leader(struct raftkv_client *client, int follow) {
    client->follow_leader = follow != 0;
    client->leader_at = 0;
}

void raftkv_client_set_follow_members(struct raftkv_client *client, int follow) {
    client->follow_members = follow != 0;
}

/* ---- the caller's loop ---- */

int raftkv_client_descriptor(const struct raftkv_client *client) {
    return client->loop.epoll;
}

int raftkv_client_wait(struct raftkv_client *client, int milliseconds) {
    uint64_t started, until, now;
    int r;

    if (client->loop.turning)
        return -EDEADLK;
    if (list_empty(&client->sessions))
        return client_turn(client, milliseconds);
    started = loop_now();
    /* A timer that is overdue shows for how long the program has been busy. */
    until = catch_up_until(client->loop.due);
    if (milliseconds > 0)
        until = MIN(until, started + (uint64_t)milliseconds);
    r = client_turn(client, milliseconds);
    while (r == 0 && (now = loop_now()) < until && sessions_await_renewal(client, started, now))
        r = client_turn(client, (int)(until - now));
    return r;
}

int raftkv_client_process(struct raftkv_client *client) {
    return raftkv_client_wait(client, 0);
}

struct client_status client_status(const struct raftkv_client *client) {
    return (struct client_status){
        .is_connected = client->current && client->current->has_answered,
        .answered_at = client->answered_at,
        .address = client->current ? client->current->address : NULL,
        .connection = client->current ? client->current->number : 0,
        .deposed = client->deposed,
        .round_trip_ms = client->current ? client->current->line.round_trip : 0,
        .unreachable = client->unreachable.message,
        .reached_node = client->reached_node,
        .fault = client->fault,
        .was_in_doubt = client->was_in_doubt,
        .revision = client->revision,
    };
}
