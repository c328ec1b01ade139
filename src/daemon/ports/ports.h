/*
 * ports: opens, reloads and closes the ports for peers, clients, etcd and metrics, and connects to
 * the bus. The protocols are in src/net/peer and src/api. Within src/daemon it may use host.
 */
#pragma once

#include "daemon/ports/bus_loop.h"
#include "daemon/ports/descriptors.h"
#include "daemon/ports/etcd_port.h"
#include "daemon/ports/metrics_port.h"
#include "net/port.h"
#include "node/node.h"

/* Set the first three fields, and zero the rest. */
struct ports {
    uv_loop_t *loop;
    const struct options *options;
    const struct certificates *certificates;
    struct service *service;
    struct links *links;         /* NULL: not open, or closed */
    struct client_door *clients; /* NULL: not open, or closed */
    struct etcd_port etcd;
    struct port_budget budget; /* shared by the client port and the etcd port */
    struct metrics_port metrics;
    struct bus_loop bus; /* opened by the caller */
};

/* Opens the ports. Returns 0, or an error code with a failure. Some ports may be open even after an
 * error. */
[[nodiscard]] int ports_open(struct ports *ports, struct node *node,
                             struct descriptor_shares descriptors, struct failure *failure);
/* Logs a warning if the client or peer port is unprotected or unreachable. */
void ports_warn_of_listeners(const struct ports *ports);
/* Gives the ports the TLS rules of these certificates. Call it before the old ones are freed. */
void ports_set_rules(struct ports *ports, const struct certificates *certificates);
/* Applies the reloaded options and certificates. Call it before the old ones are freed. */
void ports_reload(struct ports *ports, const struct certificates *newer);
void ports_add_statistics(struct ports *ports, struct statistics *statistics);
/* Starts draining the connections of clients. */
void ports_drain(struct ports *ports);
/* Starts closing the ports. That takes further turns of the loop; see ports_are_closed(). */
void ports_close(struct ports *ports);
bool ports_are_closed(const struct ports *ports);
