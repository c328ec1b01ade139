/*
 * port: what all ports for clients have in common, whatever their protocol: a listener, the limits
 * on connections and memory, and a way to close without resetting a connection.
 *
 * A port can keep its last slots as a reserve, so that one user's leak does not lock out the
 * others. The user of a new connection is not known yet, so with only the reserve left:
 *
 * 1. port_admit() makes the connection a candidate, which is served but takes no slot.
 * 2. The owner calls port_claim() when it learns the user. A user gets at most half of the reserved
 *    slots that other users do not hold. The very last slots are for administrators.
 * 3. A candidate without a user is turned away after a while, or when there are too many
 *    connections without a slot.
 */
#pragma once

#include "net/backpressure.h"
#include "net/listen.h"

enum port_admission {
    PORT_ADMITTED,
    PORT_CANDIDATE, /* serve it, and call port_claim() */
    PORT_FULL,      /* notify the client, and finish the connection */
    PORT_OVERRUN,   /* too many connections are being refused already: close this one at once */
    PORT_MOVED,     /* another slot counts the connection; see port_move_slot() */
};

struct port;

/* How one connection counts toward the limit. Embed it. */
struct port_slot {
    enum port_admission admission;
    bool is_taken_over;      /* it comes from port_move_slot() */
    struct list link;        /* in port->candidates or port->refused, or in no list */
    uint64_t since;          /* on the loop's clock */
    struct account *account; /* the account that took this slot from the reserve, or NULL */
};

static inline bool port_slot_is_refused(const struct port_slot *slot) {
    return slot->admission == PORT_FULL || slot->admission == PORT_OVERRUN;
}

struct port_claimant {
    const char *name; /* the user's name; NULL if it is not known yet */
    bool administers;
};

struct port_events {
    /* Must accept the connection from port->listener, and call port_admit(). */
    void (*incoming)(struct port *port);
    /* The port has changed the admission to PORT_FULL or PORT_OVERRUN by itself. The connection
     * may be closing already. */
    void (*turn_away)(struct port_slot *slot);
    /* Called when port_close() has completed. The port may then be freed. */
    void (*closed)(struct port *port);
};

/* The limit on connections without a slot on one port. These are the candidates, and the refused
 * connections that are given time to read the refusal. */
enum { PORT_TURNED_AWAY_MAX = 256 };

/* The descriptors that one or more ports may use. */
struct port_budget {
    size_t used, max;       /* descriptors of the admitted connections of all ports in the budget */
    size_t turned_away_max; /* replaces PORT_TURNED_AWAY_MAX for each of the ports */
    unsigned configured;    /* MaxConnections=, for messages; 0 if it does not apply to the ports */
};

struct port {
    struct network network;
    struct listener listener;
    struct backpressure backpressure;
    bool starts_held;   /* may be set before port_open(); see listen_sockets.held */
    bool keeps_reserve; /* may be set if the owner calls port_claim() */
    /* Replaces port_events.turn_away() for the slots from port_move_slot(). */
    void (*turn_away_taken_over)(struct port_slot *slot);
    /* May be changed at any time; a lower value closes no open connection. */
    unsigned max_connections;
    struct port_budget *budget; /* may be set before the first connection; it outlives the port */
    size_t connections;         /* admitted connections that have not closed yet */
    size_t turned_away;         /* connections that were not admitted, including candidates */
    uint64_t accepted_ever, turned_away_ever;

    /* Private. */
    const struct port_events *events;
    uint64_t turned_away_logged, eviction_logged; /* on the loop's clock; 0: never */
    size_t reserved;                 /* connections that have their slot from the reserve */
    struct list candidates, refused; /* the oldest first */
    struct deadline candidate_deadline;
    bool closing;
    struct turn_task last_look; /* closes the listener once the kernel's queue is empty */
    unsigned last_looks;        /* runs of last_look since a connection last came in */
    unsigned last_accepted;     /* connections accepted since port_close() */
};

/* Opens a zero-initialised port. Fails like listen_bind(), and then needs no port_close(). With a
 * NULL address, the port does not listen, and gets its connections from another port. */
[[nodiscard]] int port_open(struct port *port, uv_loop_t *loop, const char *address,
                            const struct port_events *events, struct failure *failure);
/* Counts a new connection, and sets its admission. Call port_release() when it has closed. */
void port_admit(struct port *port, struct port_slot *slot);
/* Passes a slot to the connection that takes over from another one of the same port. Both still
 * need port_release(). */
void port_move_slot(struct port_slot *to, struct port_slot *from);
/* Claims a slot of the reserve for a candidate. Returns false if its admission has become
 * PORT_FULL. */
bool port_claim(struct port *port, struct port_slot *slot, struct port_claimant claimant);
/* Starts to charge a new connection's input to the account of unidentified callers. For `evict`,
 * see struct holder. */
void port_count_input(struct port *port, struct connection *connection,
                      bool (*evict)(struct holder *holder));
/* Sets the TLS rules, for open connections too. Call it before the old credentials are freed. */
void port_set_rules(struct port *port, const struct secure_rules *rules);
void port_release(struct port *port, struct port_slot *slot);
/* Starts to close the port. Connections that the kernel has queued are still accepted. The owner
 * has to end all connections itself. */
void port_close(struct port *port);
