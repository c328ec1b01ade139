#include "net/port.h"

#include <sys/param.h>

#include "base/check.h"
#include "base/journal.h"
#include "base/limits.h"
#include "base/message_ids.h"
#include "net/recheck.h"

enum {
    /* The most connections that a closing port accepts. This is more than the kernel queues for a
     * listener, so it is reached only if listener_shut() had no effect. */
    LAST_ACCEPTED_MAX = 2 * LISTEN_BACKLOG,
    SILENCE_MS = 60 * 1000,   /* the minimum time between two journal messages of the same kind */
    CANDIDATE_MS = 10 * 1000, /* the time that a candidate has to identify its user */
    RESERVE_DIVISOR = 10,     /* the reserve is 1/10 of the limit */
    /* A smaller reserve is raised to this many slots, but to at most 2/10 of the limit. */
    SMALL_RESERVE = 32,
    ADMINISTRATOR_DIVISOR = 16, /* 1/16 of the reserve is for administrators */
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

/* ---- the limit on connections ---- */

static size_t remaining(size_t limit, size_t used) {
    return limit > used ? limit - used : 0;
}

static size_t free_slots(const struct port *port) {
    size_t own = remaining(port->max_connections, port->connections);

    return port->budget ? MIN(own, remaining(port->budget->max, port->budget->used)) : own;
}

static size_t reserve_size(const struct port *port) {
    size_t part = port->keeps_reserve ? port->max_connections / RESERVE_DIVISOR : 0;

    return MAX(part, MIN(2 * part, SMALL_RESERVE));
}

static bool has_unreserved_slot(const struct port *port) {
    return free_slots(port) > remaining(reserve_size(port), port->reserved);
}

/* Whether the shared budget has fewer free slots than the port's own limit. */
static bool is_limited_by_budget(const struct port *port) {
    return free_slots(port) < remaining(port->max_connections, port->connections);
}

static const char *cause_of_refusal(const struct port *port) {
    if (is_limited_by_budget(port))
        return " The limit of open files is reached.";
    return free_slots(port) > 0 ? " The rest is reserved for other users." : "";
}

/* Returns the words that precede the value of port->max_connections in the journal message about
 * refused clients. */
static const char *describe_limit(const struct port *port) {
    unsigned configured = port->budget ? port->budget->configured : 0;

    if (configured == 0)
        return "this port allows";
    if (port->max_connections >= configured)
        return "MaxConnections= is";
    return is_limited_by_budget(port) ? "without other ports' clients, this port would allow"
                                      : "the limit of open files allows";
}

static void count_refusal(struct port *port, const char *name) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLIENTS_TURNED_AWAY);

    port->turned_away_ever++;
    if (!may_log(port, &port->turned_away_logged))
        return;
    journal_field(&event, "RAFTKV_CONNECTIONS=%zu", port->connections);
    journal_field(&event, "RAFTKV_PORT=%u", port->listener.port);
    journal_with(LOG_WARNING, event.fields,
                 "Refusing new clients%s%s: %zu connections are open, and %s %u.%s",
                 name ? " of " : "", name ?: "", port->connections, describe_limit(port),
                 port->max_connections, cause_of_refusal(port));
}

/* Admits a connection that is still counted in port->turned_away. */
static void grant(struct port *port, struct port_slot *slot) {
    list_remove(&slot->link);
    slot->admission = PORT_ADMITTED;
    port->turned_away--;
    port->connections++;
    if (port->budget)
        port->budget->used++;
    port->accepted_ever++;
}

static void refuse(struct port *port, struct port_slot *slot, enum port_admission admission,
                   const char *name) {
    if (slot->admission == PORT_CANDIDATE)
        count_refusal(port, name);
    slot->admission = admission;
    list_remove(&slot->link);
    if (admission == PORT_FULL)
        list_append(&port->refused, &slot->link);
}

static void turn_away(const struct port *port, struct port_slot *slot) {
    (slot->is_taken_over ? port->turn_away_taken_over : port->events->turn_away)(slot);
}

static void expire_candidates(struct deadline *deadline) {
    struct port *port = container_of(deadline, struct port, candidate_deadline);
    uint64_t now = uv_now(port->network.loop);

    while (!list_empty(&port->candidates)) {
        struct port_slot *slot = container_of(port->candidates.next, struct port_slot, link);

        if (now < slot->since + CANDIDATE_MS) {
            deadline_start(&port->network, deadline, slot->since + CANDIDATE_MS - now);
            return;
        }
        if (has_unreserved_slot(port)) {
            grant(port, slot);
        } else {
            refuse(port, slot, PORT_FULL, NULL);
            turn_away(port, slot);
        }
    }
}

/* Closes the oldest connection that has no slot. If the newest were refused instead, leaked
 * connections that stay silent would lock out all clients. */
static void close_oldest_without_slot(struct port *port) {
    struct list *link = list_pop(&port->refused) ?: list_pop(&port->candidates);
    struct port_slot *slot;

    if (!link)
        return;
    slot = container_of(link, struct port_slot, link);
    refuse(port, slot, PORT_OVERRUN, NULL);
    turn_away(port, slot);
}

void port_admit(struct port *port, struct port_slot *slot) {
    size_t turned_away_max = port->budget ? port->budget->turned_away_max : PORT_TURNED_AWAY_MAX;
    bool is_overrun = ++port->turned_away > turned_away_max;

    *slot = (struct port_slot){.admission = PORT_CANDIDATE, .since = uv_now(port->network.loop)};
    list_init(&slot->link);
    if (has_unreserved_slot(port)) {
        grant(port, slot);
        return;
    }
    if (free_slots(port) == 0) {
        refuse(port, slot, is_overrun ? PORT_OVERRUN : PORT_FULL, NULL);
        return;
    }
    if (is_overrun)
        close_oldest_without_slot(port);
    list_append(&port->candidates, &slot->link);
    if (!port->candidate_deadline.active)
        deadline_start(&port->network, &port->candidate_deadline, CANDIDATE_MS);
}

void port_move_slot(struct port_slot *to, struct port_slot *from) {
    *to = *from;
    to->is_taken_over = true;
    list_append(&from->link, &to->link); /* takes its place in the order */
    list_remove(&from->link);
    from->admission = PORT_MOVED;
}

bool port_claim(struct port *port, struct port_slot *slot, struct port_claimant claimant) {
    size_t kept = claimant.administers ? 0 : howmany(reserve_size(port), ADMINISTRATOR_DIVISOR);
    struct account *account;

    check(slot->admission == PORT_CANDIDATE);
    if (has_unreserved_slot(port)) {
        grant(port, slot);
        return true;
    }
    if (!claimant.name)
        return true;
    account = account_get(&port->network.accounts, claimant.name);
    if (free_slots(port) <= MAX(account->reserved_slots, kept)) {
        account_unref(account);
        refuse(port, slot, PORT_FULL, claimant.name);
        return false;
    }
    slot->account = account;
    account->reserved_slots++;
    port->reserved++;
    grant(port, slot);
    return true;
}

/* ---- opening ---- */

static void on_incoming(struct listener *listener) {
    struct port *port = container_of(listener, struct port, listener);

    if (port->last_accepted < LAST_ACCEPTED_MAX)
        port->last_looks = 0;
    port->last_accepted += port->closing;
    port->events->incoming(port);
}

int port_open(struct port *port, uv_loop_t *loop, const char *address,
              const struct port_events *events, struct failure *failure) {
    struct listen_sockets sockets = {0};
    int r = address ? listen_bind(address, &sockets, failure) : 0;

    if (r != 0)
        return r;
    sockets.held = port->starts_held;
    port->events = events;
    list_init(&port->candidates);
    list_init(&port->refused);
    port->candidate_deadline.passed = expire_candidates;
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

void port_release(struct port *port, struct port_slot *slot) {
    if (slot->admission == PORT_MOVED)
        return;
    list_remove(&slot->link);
    if (slot->account) {
        slot->account->reserved_slots--;
        port->reserved--;
        slot->account = account_unref(slot->account);
    }
    if (slot->admission == PORT_ADMITTED && port->budget)
        port->budget->used--;
    if (slot->admission == PORT_ADMITTED)
        port->connections--;
    else
        port->turned_away--;
    close_when_empty(port);
}

/* Closes the listener once a poll has brought no connection, which shows that the kernel's queue is
 * empty. This task can run twice without a poll in between, so it waits for its third run. */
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
