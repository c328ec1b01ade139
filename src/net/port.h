/*
 * port: what all ports for clients have in common, whatever their protocol: a listener, the limits
 * on connections and memory, and a way to close without resetting a connection.
 */
#pragma once

#include "net/backpressure.h"
#include "net/listen.h"

enum port_admission {
    PORT_ADMITTED,
    PORT_FULL,    /* notify the client, and finish the connection */
    PORT_OVERRUN, /* too many are being notified already: close it at once */
};

struct port;

struct port_events {
    /* Must accept the connection from port->listener, and call port_release() when it closes. */
    void (*incoming)(struct port *port, enum port_admission admission);
    /* After port_close(): the port may be freed. */
    void (*closed)(struct port *port);
};

/* The descriptors that several ports share. */
struct port_budget {
    size_t used, max;
};

struct port {
    struct network network;
    struct listener listener;
    struct backpressure backpressure;
    bool starts_held;           /* may be set before port_open(); see listen_sockets.held */
    unsigned max_connections;   /* may be changed; open connections stay */
    struct port_budget *budget; /* may be set before the first connection; it outlives the port */
    size_t connections;         /* that were admitted, until they have closed */
    size_t turned_away;         /* the others */
    uint64_t accepted_ever, turned_away_ever;

    /* Private. */
    const struct port_events *events;
    uint64_t turned_away_logged, eviction_logged; /* on the loop's clock; 0: never */
    bool closing;
    struct turn_task last_look; /* for connections that the kernel has queued */
    unsigned last_looks;        /* since one came in */
    unsigned last_accepted;     /* while closing */
};

/* For a zero-initialised port. Fails like listen_bind(), and then needs no port_close(). With
 * a NULL address it does not listen, and gets its connections from another port. */
int port_open(struct port *port, uv_loop_t *loop, const char *address,
              const struct port_events *events, struct failure *failure);
/* Counts a connection that does not come from the listener, as for events->incoming(). */
enum port_admission port_admit(struct port *port);
/* Counts the input of a new connection. For `evict`, see struct holder. */
void port_count_input(struct port *port, struct connection *connection,
                      bool (*evict)(struct holder *holder));
/* Also applies to open connections. Call it before the old credentials are freed. */
void port_set_rules(struct port *port, const struct secure_rules *rules);
void port_release(struct port *port, enum port_admission admission);
/* Connections that the kernel has queued still come in. The owner has to end all of them. */
void port_close(struct port *port);
