/*
 * descriptors: divides the limit of open files. A node ends if its store cannot open a file, so
 * every connection that others can open belongs to a share, even one that is being refused.
 */
#pragma once

#include "config/options.h"

struct descriptor_shares {
    unsigned clients;          /* admitted to the client and etcd ports together; at least 2 */
    unsigned clients_per_port; /* admitted to each of those two ports */
    unsigned metrics;          /* admitted to the metrics port */
    unsigned turned_away;      /* not admitted, on each of the client, etcd and metrics ports */
    unsigned peers;            /* to the peer port; see links_limit_incoming() */
};

/* Raises the limit to the hard limit first. Logs a warning if it is too low for MaxConnections=. */
struct descriptor_shares descriptors_divide(const struct options *options);
