/*
 * local_route: lets a command connect to the node on this machine. It fills in the node's address,
 * its name on D-Bus and, for root, a certificate.
 *
 * The node is chosen from the files in /etc/raftkv, whether or not it is running. Otherwise, while
 * one node is stopped, a write could go to a second node that belongs to another cluster.
 *
 * The route keeps the default endpoint in two cases: if the node can be used there, or if something
 * else, such as a tunnel, is known to use that address.
 */
#pragma once

#include "config/local_nodes.h"
#include "raftkvctl/core/options.h"

/* Points the route at this machine's node, where that is safe (see the top of this file). Call this
 * if the user has named no endpoints, so that the route still has the default one. Returns whether
 * the machine has a node. */
bool local_route_find(const struct arguments *arguments, struct route *route);
/* Lets root use explicitly named endpoints without a certificate of its own. If the endpoints
 * belong to the cluster of a node on this machine, and root has no usable certificate, the route
 * gets a temporary one (local_admin.h). */
void local_route_certify(const struct arguments *arguments, struct route *route);

/* Returns the node's client addresses in a malloc'd string. With `members`, the string also has the
 * saved addresses of the other members. */
char *local_node_addresses(const struct local_node *node, bool members);
