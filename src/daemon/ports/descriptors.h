/*
 * descriptors: divides the limit of open files into shares for the kinds of connection. A node
 * exits if its store cannot open a file. So every incoming connection counts against a share, even
 * a connection that is being refused.
 */
#pragma once

#include "config/options.h"

struct descriptor_shares {
    unsigned clients;          /* connections on the client and etcd ports together; at least 2 */
    unsigned clients_per_port; /* connections on each of those two ports */
    unsigned metrics;          /* connections on the metrics port */
    unsigned turned_away;      /* connections being refused, on each of the three ports above */
    unsigned peers;            /* connections on the peer port; see links_limit_incoming() */
};

/* Raises the limit of open files to the hard limit, and divides it into shares. Logs a warning if
 * the limit is too low for MaxConnections=. */
struct descriptor_shares descriptors_divide(const struct options *options);
