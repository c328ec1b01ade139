#include "api/native/client_door.h"

#include <stdio.h>

#include "base/journal.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/message_ids.h"
#include "metrics/statistics.h"
#include "net/recheck.h"
#include "api/native/client_door_private.h"

enum {
    /* More than the kernel queues for a listener: only one that can't be shut brings so many. */
    LAST_ACCEPTED_MAX = 1024,
    TURNED_AWAY_SILENCE_MS = 60 * 1000, /* between two messages in the journal */
    TURNED_AWAY_MAX = 256, /* above max_connections, that have time to read why they are closed */
};

/* ---- limits of all sessions together ---- */

/* Requests that do not arrive whole fill the memory: the one that takes most of it has to go. */
static void drop_largest_input(struct network *network) {
    struct client_sessions *sessions = container_of(network, struct client_sessions, network);
    struct client_session *session, *largest = NULL;

    LIST_FOREACH(session, &sessions->open, entry)
    if (!largest || session->connection.memory > largest->connection.memory)
        largest = session;
    if (largest)
        client_session_reject(largest, ERROR_BUSY,
                              "Too many requests are being received at once; the last request on "
                              "this connection had no effect.");
}

/* ---- connections ---- */

static void log_turned_away(struct client_door *door) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLIENTS_TURNED_AWAY);
    uint64_t now = uv_now(door->sessions.network.loop);

    if (door->turned_away_logged && now - door->turned_away_logged < TURNED_AWAY_SILENCE_MS)
        return;
    door->turned_away_logged = now ? now : 1;
    journal_field(&event, "RAFTKV_CONNECTIONS=%zu", door->connections);
    journal_field(&event, "RAFTKV_PORT=%u", door->listener.port);
    journal_with(LOG_WARNING, event.fields,
                 "Refusing new clients: %zu connections are open, and MaxConnections= is %u.",
                 door->connections, door->max_connections);
}

static void turn_away(struct client_door *door, struct client_session *session) {
    char text[160];

    log_turned_away(door);
    snprintf(text, sizeof text,
             "This node has reached its limit of %u client connections. Nothing happened.",
             door->max_connections);
    if (door->turned_away > TURNED_AWAY_MAX)
        client_session_reject_at_once(session, ERROR_BUSY, text);
    else
        client_session_reject(session, ERROR_BUSY, text);
}

static void on_incoming(struct listener *listener) {
    struct client_door *door = container_of(listener, struct client_door, listener);
    struct client_session *session = client_session_accept(&door->sessions, listener);

    if (door->last_accepted < LAST_ACCEPTED_MAX)
        door->last_looks = 0;
    door->last_accepted += door->closing;
    session->turned_away = door->connections >= door->max_connections;
    if (session->turned_away) {
        door->turned_away++;
        door->turned_away_ever++;
    } else {
        door->connections++;
        door->accepted_ever++;
    }
    if (session->ended)
        return;
    if (door->sessions.draining)
        client_session_drain(session);
    else if (session->turned_away)
        turn_away(door, session);
}

static void on_network_closed(void *data) {
    struct client_door *door = data;
    void (*closed)(void *data) = door->closed;
    void *closed_data = door->closed_data;

    free(door);
    if (closed)
        closed(closed_data);
}

static void close_when_empty(struct client_door *door) {
    if (door->closing && !door->listener.open && door->connections + door->turned_away == 0)
        network_close(&door->sessions.network, on_network_closed, door);
}

static void on_session_closed(struct client_session *session) {
    struct client_door *door = container_of(session->sessions, struct client_door, sessions);

    if (session->turned_away)
        door->turned_away--;
    else
        door->connections--;
    close_when_empty(door);
}

/* ---- the door ---- */

void client_door_set_limits(struct client_door *door, unsigned max_connections,
                            unsigned max_in_flight) {
    door->max_connections = max_connections;
    door->sessions.max_in_flight = max_in_flight;
}

int client_door_open(struct client_door **ret, const struct client_door_options *options,
                     struct failure *failure) {
    struct client_door *door;
    struct listen_sockets sockets;
    int r;

    r = listen_bind(options->listen, &sockets, failure);
    if (r != 0)
        return r;
    door = xcalloc(1, sizeof *door);
    client_door_set_limits(door, options->max_connections, options->max_in_flight);
    door->sessions.plain_passwords = options->plain_passwords;
    door->sessions.service = options->service;
    door->sessions.closed = on_session_closed;
    LIST_INIT(&door->sessions.open);
    network_init(&door->sessions.network, options->loop);
    backpressure_init(&door->sessions.backpressure, &door->sessions.network,
                      CLIENT_OUTPUT_TOTAL_MAX);
    door->sessions.network.rules = options->rules;
    secure_network_init(&door->sessions.network, CLIENT_HANDSHAKES_MAX);
    door->sessions.network.held_max = CLIENT_RECEIVE_MAX;
    door->sessions.network.overfull = drop_largest_input;
    listener_open(&door->listener, &door->sessions.network, &sockets, on_incoming);
    *ret = door;
    return 0;
}

void client_door_set_rules(struct client_door *door, const struct secure_rules *rules) {
    door->sessions.network.rules = *rules;
    recheck_all(&door->sessions.network);
}

bool client_door_only_local(const struct client_door *door) {
    return door->listener.only_loopback;
}

unsigned client_door_port(const struct client_door *door) {
    return door->listener.port;
}

size_t client_door_connections(const struct client_door *door) {
    return door->connections;
}

void client_door_add_statistics(const struct client_door *door, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_CLIENTS_CONNECTIONS, NULL, door->connections);
    statistics_add(statistics, STATISTIC_CLIENTS_ACCEPTED, NULL, door->accepted_ever);
    statistics_add(statistics, STATISTIC_CLIENTS_TURNED_AWAY, NULL, door->turned_away_ever);
    statistics_add(statistics, STATISTIC_CLIENTS_RECEIVED, NULL, door->sessions.network.received);
    statistics_add(statistics, STATISTIC_CLIENTS_SENT, NULL, door->sessions.network.sent);
}

void client_door_drain(struct client_door *door) {
    struct client_session *session, *next;

    door->sessions.draining = true;
    for (session = LIST_FIRST(&door->sessions.open); session; session = next) {
        next = LIST_NEXT(session, entry);
        client_session_drain(session);
    }
}

/* All connections that the kernel had begun are accepted when the loop has polled without bringing
 * one: between two runs of the task it may not have polled, among three it has. */
static void close_listener(struct turn_task *task) {
    enum { RUNS = 3 };
    struct client_door *door = container_of(task, struct client_door, last_look);

    if (++door->last_looks < RUNS) {
        network_at_turn_end(&door->sessions.network, task);
        return;
    }
    listener_close(&door->listener);
    close_when_empty(door);
}

void client_door_close(struct client_door *door, void (*closed)(void *data), void *data) {
    struct client_session *session;

    door->closed = closed;
    door->closed_data = data;
    door->closing = true;
    client_door_drain(door);
    while ((session = LIST_FIRST(&door->sessions.open)))
        client_session_close(session);
    listener_shut(&door->listener);
    door->last_look.run = close_listener;
    network_at_turn_end(&door->sessions.network, &door->last_look);
}
