/* addresses: chooses where a new node listens, based on the options and on the machine's network
 * interfaces. */
#pragma once

#include "config/setup_options.h"
#include "raftkvctl/setup/task.h"

/* The addresses that a new node listens on and advertises. All strings are malloc'd. */
struct node_addresses {
    char *advertised_host;
    char *listened_hosts; /* separated by spaces; NULL: all addresses of the machine */
    char *settings;       /* the lines for [Node] in NAME.conf */
    char *listeners;      /* every HOST:PORT of the node, separated by spaces */
    char *peer_address;   /* the HOST:PORT that the node advertises to other nodes */
    /* For each kind of port, the list of HOST:PORT on which the node listens, or NULL if that port
     * is closed. */
    char *by_port[NODE_PORT_COUNT];
};

/* Chooses the hosts and ports of a new node. `member` is the client address of a member of the
 * cluster to join, or NULL for a cluster's first node. Without --address=, a joining node gets the
 * local address from which this machine reaches that member. */
[[nodiscard]] int node_addresses_choose(struct task *task, const char *member,
                                        struct node_addresses *ret);
/* Adds the etcd and metrics ports that the cluster uses (0: none), unless the command line names
 * other ports. A port that is in use on this machine is left out, with a warning. */
void node_addresses_inherit(struct task *task, struct node_addresses *addresses, unsigned etcd_port,
                            unsigned metrics_port);
/* Whether a node that is configured with `options` listens on all of `addresses`. */
bool node_addresses_are_in(const struct node_addresses *addresses,
                           const struct setup_options *options);
void node_addresses_deinit(struct node_addresses *addresses);

/* Whether `list` has an address with the same port and host as `wanted` (HOST:PORT). Different
 * spellings of a host match, and a wildcard such as 0.0.0.0 on either side matches every host. */
bool address_list_covers(const char *list, const char *wanted);
