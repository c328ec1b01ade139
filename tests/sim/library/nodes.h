/* nodes: the members of the cluster, as far as a client can observe them. */
#pragma once

#include "network.h"

struct node {
    bool is_down;     /* it refuses connections */
    bool is_frozen;   /* its kernel still accepts connections and data */
    bool is_isolated; /* it has no leader */
    bool refuses_passwords;
};

struct cluster {
    struct node nodes[MEMBERS];
    unsigned size;
    unsigned leader;
    bool elects;           /* no member has a leader */
    unsigned last_renewer; /* the member that has executed the last renewal */
    /* Called when a node gets the first data of a connection. */
    void (*handshake)(void);
};

extern struct cluster cluster;

void nodes_init(void);
/* Call this after changing `cluster`. */
void nodes_update(void);
/* Counts the open connections to other members than this one that have a running watch. */
unsigned nodes_count_watching(unsigned except);
/* Whether an open connection has logged in. */
bool nodes_have_login(void);
/* Writes the member's HOST:PORT to `ret`, and returns it. */
char *node_address(unsigned member, char ret[static 32]);
