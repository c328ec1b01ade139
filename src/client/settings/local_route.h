/*
 * What the node of this machine adds to a route: its address, D-Bus, and for root a certificate.
 *
 * The node is chosen from the files in /etc/raftkv, not from what is running: while one node is
 * stopped, a write must not go to another, which may belong to another cluster. The default
 * endpoint is kept whenever it works, or is known to belong to something else, such as a tunnel.
 */
#pragma once

#include "client/core/options.h"
#include "config/local_nodes.h"

/* Completes a route that has the default endpoint, because none was named. Returns whether the
 * machine has a node. */
bool local_route_find(const struct arguments *arguments, struct route *route);
/* For named endpoints: gives root a certificate, if it has none and they are members. */
void local_route_certify(const struct arguments *arguments, struct route *route);

/* The client addresses of the node, and with `members` those saved for its cluster (malloc'd). */
char *local_node_addresses(const struct local_node *node, bool members);
