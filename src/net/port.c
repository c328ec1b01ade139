#include "net/port.h"

#include "base/journal.h"
#include "base/limits.h"
#include "base/message_ids.h"
#include "net/recheck.h"

enum {
    /* More than the kernel queues for a listener; reached only if listener_shut() had no effect. */
    LAST_ACCEPTED_MAX = 2 * LISTEN_BACKLOG,
    SILENCE_MS = 60 * 1000, /* between two messages of a kind in the journal */
    TURNED_AWAY_MAX = 256,  /* connections above the limit that get time to read the reason */
};

static bool may_log(const struct port *port, uint64_t *logged) {
    uint64_t now = uv_now(port->network.loop);

    if (*logged && now - *logged < SILENCE_MS)
        return false;
    *logged = now ? now : 1;
    return true;
}

static void on_overfull(struct network *network) {
    struct port *port = container_of(network, struct port, network);
    struct journal_event event = JOURNAL_EVENT(MESSAGE_REQUESTS_EVICTED);
    char name[USER_NAME_MAX + 1];

    if (!accounts_evict(&network->accounts, network->held, network->held_max, name) ||
        !may_log(port, &port->eviction_logged))
        return;
    journal_field(&event, "RAFTKV_PORT=%u", port->listener.port);
    journal_with(LOG_WARNING, event.fields,
                 "Refusing requests from %s on port %u: they exceed their share of the %zu bytes "
                 "for requests in memory.",
                 name, port->listener.port, network->held_max);
}

void port_count_input(struct port *port, struct connection *connection,
                      bool (*evict)(struct holder *holder)) {
    connection->holder.evict = evict;
    holder_assign(&connection->holder, &port->network.accounts.unidentified);
}

static void log_turned_away(struct port *port) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLIENTS_TURNED_AWAY);

    if (!may_log(port, &port->turned_away_logged))
        return;
    journal_field(&event, "RAFTKV_CONNECTIONS=%zu", port->connections);
    journal_field(&event, "RAFTKV_PORT=%u", port->listener.port);
    journal_with(LOG_WARNING, event.fields,
                 "Refusing new clients: %zu connections are open, and MaxConnections= is %u.%s",
                 port->connections, port->max_connections,
                 port->connections < port->max_connections ? " The limit of open files is reached."
                                                           : "");
}

enum port_admission port_admit(struct port *port) {
    if (port->connections < port->max_connections &&
        (!port->budget || port->budget->used < port->budget->max)) {
        port->connections++;
        if (port->budget)
            port->budget->used++;
        port->accepted_ever++;
        return PORT_ADMITTED;
    }
    log_turned_away(port);
    port->turned_away_ever++;
    return ++port->turned_away > TURNED_AWAY_MAX ? PORT_OVERRUN : PORT_FULL;
}

static void on_incoming(struct listener *listener) {
    struct port *port = container_of(listener, struct port, listener);

    if (port->last_accepted < LAST_ACCEPTED_MAX)
        port->last_looks = 0;
    port->last_accepted += port->closing;
    port->events->incoming(port, port_admit(port));
}

int port_open(struct port *port, uv_loop_t *loop, const char *address,
              const struct port_events *events, struct failure *failure) {
    struct listen_sockets sockets = {0};
    int r = address ? listen_bind(address, &sockets, failure) : 0;

    if (r != 0)
        return r;
    sockets.held = port->starts_held;
    port->events = events;
    network_init(&port->network, loop);
    backpressure_init(&port->backpressure, &port->network, CLIENT_OUTPUT_TOTAL_MAX);
    secure_network_init(&port->network, CLIENT_HANDSHAKES_MAX);
    port->network.held_max = CLIENT_RECEIVE_MAX;
    port->network.overfull = on_overfull;
    listener_open(&port->listener, &port->network, &sockets, on_incoming);
    return 0;
}

void port_set_rules(struct port *port, const struct secure_rules *rules) {
    port->network.rules = *rules;
    recheck_all(&port->network);
}

/* ---- closing ---- */

static void on_network_closed(void *data) {
    struct port *port = data;

    port->events->closed(port);
}

static void close_when_empty(struct port *port) {
    if (port->closing && !port->listener.open && port->connections + port->turned_away == 0)
        network_close(&port->network, on_network_closed, port);
}

void port_release(struct port *port, enum port_admission admission) {
    if (admission == PORT_ADMITTED && port->budget)
        port->budget->used--;
    if (admission == PORT_ADMITTED)
        port->connections--;
    else
        port->turned_away--;
    close_when_empty(port);
}

/* The kernel's queue is empty once a poll brings no connection. The loop may not poll between two
 * calls of the task, but it does within three. */
static void close_listener(struct turn_task *task) {
    enum { LOOKS = 3 };
    struct port *port = container_of(task, struct port, last_look);

    if (++port->last_looks < LOOKS) {
        network_at_turn_end(&port->network, task);
        return;
    }
    listener_close(&port->listener);
    close_when_empty(port);
}

void port_close(struct port *port) {
    port->closing = true;
    listener_shut(&port->listener);
    port->last_look.run = close_listener;
    network_at_turn_end(&port->network, &port->last_look);
}
