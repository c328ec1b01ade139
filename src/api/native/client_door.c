#include "api/native/client_door.h"

#include "base/memory.h"
#include "metrics/statistics.h"
#include "api/native/client_door_private.h"

enum { DEAD_AFTER_S = 120 };

/* ---- connections ---- */

static void admit_session(struct client_door *door, struct client_session *session) {
    if (session->ended)
        return;
    /* A drained connection stays open for a while, and an overrun port has no descriptor for that. */
    if (door->sessions.draining && session->slot.admission != PORT_OVERRUN)
        client_session_drain(session);
    else if (port_slot_is_refused(&session->slot))
        client_session_turn_away(&session->slot);
}

static void on_incoming(struct port *port) {
    struct client_door *door = container_of(port, struct client_door, sessions.port);

    admit_session(door, client_session_accept(&door->sessions));
}

void client_door_adopt(struct client_door *door, struct connection *from, struct bytes input) {
    struct client_session *session = client_session_adopt(&door->sessions, from);

    admit_session(door, session);
    connection_deliver(&session->connection, input);
}

static void on_closed(struct port *port) {
    struct client_door *door = container_of(port, struct client_door, sessions.port);
    void (*closed)(void *data) = door->closed;
    void *closed_data = door->closed_data;

    free(door);
    if (closed)
        closed(closed_data);
}

/* ---- the door ---- */

void client_door_set_limits(struct client_door *door, unsigned max_connections,
                            unsigned max_in_flight) {
    door->sessions.port.max_connections = max_connections;
    door->sessions.max_in_flight = max_in_flight;
}

int client_door_open(struct client_door **ret, const struct client_door_options *options,
                     struct failure *failure) {
    static const struct port_events events = {
        .incoming = on_incoming, .turn_away = client_session_turn_away, .closed = on_closed};
    _cleanup_free_ struct client_door *door = xcalloc(1, sizeof *door);
    int r = port_open(&door->sessions.port, options->loop, options->listen, &events, failure);

    if (r != 0)
        return r;
    door->sessions.port.budget = options->budget;
    door->sessions.port.keeps_reserve = true;
    client_door_set_limits(door, options->max_connections, options->max_in_flight);
    door->sessions.dead_after_s = DEAD_AFTER_S;
    door->sessions.plain_passwords = options->plain_passwords;
    door->sessions.status_rule = options->status_rule;
    door->sessions.service = options->service;
    LIST_INIT(&door->sessions.open);
    TAILQ_INIT(&door->sessions.guests);
    client_door_set_rules(door, &options->rules);
    *ret = TAKE(door);
    return 0;
}

void client_door_pass_http(struct client_door *door, client_http_successor successor, void *data) {
    door->sessions.http_successor = successor;
    door->sessions.http_successor_data = data;
}

struct port *client_door_tcp(struct client_door *door) {
    return &door->sessions.port;
}

void client_door_set_rules(struct client_door *door, const struct secure_rules *rules) {
    port_set_rules(&door->sessions.port, rules);
}

bool client_door_only_local(const struct client_door *door) {
    return door->sessions.port.listener.only_loopback;
}

unsigned client_door_port(const struct client_door *door) {
    return door->sessions.port.listener.port;
}

size_t client_door_connections(const struct client_door *door) {
    return door->sessions.port.connections;
}

void client_door_add_statistics(const struct client_door *door, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_CLIENTS_CONNECTIONS, NULL,
                   door->sessions.port.connections);
    statistics_add(statistics, STATISTIC_CLIENTS_ACCEPTED, NULL, door->sessions.port.accepted_ever);
    statistics_add(statistics, STATISTIC_CLIENTS_TURNED_AWAY, NULL,
                   door->sessions.port.turned_away_ever);
    statistics_add(statistics, STATISTIC_CLIENTS_RECEIVED, NULL,
                   door->sessions.port.network.received);
    statistics_add(statistics, STATISTIC_CLIENTS_SENT, NULL, door->sessions.port.network.sent);
}

void client_door_drain(struct client_door *door) {
    struct client_session *session, *next;

    door->sessions.draining = true;
    for (session = LIST_FIRST(&door->sessions.open); session; session = next) {
        next = LIST_NEXT(session, entry);
        client_session_drain(session);
    }
}

void client_door_close(struct client_door *door, void (*closed)(void *data), void *data) {
    struct client_session *session;

    door->closed = closed;
    door->closed_data = data;
    client_door_drain(door);
    while ((session = LIST_FIRST(&door->sessions.open)))
        client_session_close(session);
    port_close(&door->sessions.port);
}
