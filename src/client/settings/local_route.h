/*
 * Finds the way to the node of this machine, for a command that names no endpoint.
 *
 * The node is chosen from the files in /etc/raftkv, not from what is running: while one node is
 * stopped, a write must not go to another, which may belong to another cluster. The default
 * endpoint is kept whenever it works, or is known to belong to something else, such as a tunnel.
 */
#pragma once

#include <stdbool.h>

#define LOCAL_ROUTE_BUS "system"

/* The strings are malloc'd. If the first two are NULL, the default endpoint applies. */
struct local_route {
    char *endpoint;
    char *bus_node;                 /* the node's name on LOCAL_ROUTE_BUS */
    char *origin;                   /* a sentence for the case that nothing answers; may be NULL */
    char *members_file;             /* where the members of its cluster are saved; may be NULL */
    char *node_needing_certificate; /* as in struct arguments */
};

/* Sends at most two status requests to this machine. */
struct local_route local_route_find(bool may_use_bus);
