/* addresses: where a new node listens, from the options and the machine's interfaces. */
#pragma once

#include "client/setup/task.h"
#include "config/setup_options.h"

/* All strings are malloc'd. */
struct node_addresses {
    char *advertised_host;
    char *listened_hosts;           /* separated by spaces; NULL: all addresses of the machine */
    char *settings;                 /* the lines of [Node] */
    char *listeners;                /* every HOST:PORT that it listens on, separated by spaces */
    char *peer_address;             /* the advertised one */
    char *by_port[NODE_PORT_COUNT]; /* the listeners of each port; NULL: it is closed */
};

/* `member` is the client address of a member of the cluster, or NULL for its first node. */
int node_addresses_choose(struct task *task, const char *member, struct node_addresses *ret);
/* Adds the etcd and metrics ports of other members (0: none), unless the options name others. */
void node_addresses_inherit(struct task *task, struct node_addresses *addresses, unsigned etcd_port,
                            unsigned metrics_port);
/* Whether a node with these options listens on all of the addresses. */
bool node_addresses_are_in(const struct node_addresses *addresses,
                           const struct setup_options *options);
void node_addresses_deinit(struct node_addresses *addresses);

/* Whether a list has this HOST:PORT in any spelling, or a wildcard with its port. */
bool address_list_covers(const char *list, const char *wanted);
