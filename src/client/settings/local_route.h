/*
 * local_route: completes a route from the node of this machine, with the node's address, its name
 * on D-Bus and, for root, a certificate.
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
/* Completes a route whose endpoints were named. If they belong to the local node's cluster, and
 * root has no certificate for it, the route gets a temporary one (local_admin.h). */
void local_route_certify(const struct arguments *arguments, struct route *route);

/* Returns the node's client addresses in a malloc'd string. With `members`, the string also has the
 * saved addresses of the other members. */
char *local_node_addresses(const struct local_node *node, bool members);
