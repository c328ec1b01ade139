/* survivors: finds out which members of a node's cluster still run. A recovery or a restore would
 * create a second cluster if members are still running. */
#pragma once

#include "raftkvctl/setup/contact.h"

#define STAY_OFF \
    "Old members that are off must stay off until they join, or there may be two clusters."

enum survivor_state {
    SURVIVOR_LOST,
    SURVIVOR_RUNNING,
    SURVIVOR_EMPTY,      /* the node has no usable data, or has joined the new cluster */
    SURVIVOR_MOVED,      /* the node belongs to another cluster */
    SURVIVOR_UNVERIFIED, /* the node hangs, or TLS fails */
};

/* The input and the results of a search for running members. Each string is a malloc'd list
 * separated by spaces, or NULL. */
struct survivors {
    uint64_t cluster_id;     /* the old cluster's id */
    struct contacts members; /* the old cluster's members, including this node */
    enum survivor_state states[MEMBERS_MAX + 1];
    /* Client addresses at which to look for running members. `peers` lists nodes that have been in
     * a cluster with this node, and `strangers` lists other nodes. */
    char *peers, *strangers;
    /* Further addresses to search, from client.conf. They may belong to proxies, so an accepted
     * connection proves nothing: an address counts only if it returns a node's status. */
    char *endpoints;
    /* The names of the other members that any search so far has found running. If a later search
     * cannot reach one of them, it sets node->survey.has_vanished. */
    char *seen;
    uint64_t last_write; /* as this machine's node has reported it; 0: unknown */
    /* If set, survivors_find() waits until the answers stop contradicting each other. A voter may
     * report a leader although no majority answers, because it remembers a lost leader for a while.
     * The search is then repeated until that changes, or until the task's time limit. */
    bool settles;
};

void survivors_deinit(struct survivors *survivors);

/* Adds to *list the members' client addresses that earlier commands have saved in the node's
 * directory. If this is the machine's only node, it also adds those saved in the user's TLS
 * directory, `own_directory`, which may be NULL. */
void survivors_add_saved(char **list, const struct new_node *node, const char *own_directory);
/* Whether a member with this name and peer address is the node of this machine. */
bool survivors_is_this_node(const struct new_node *node, const char *name, const char *address);

/* Finds out which members are running, and records the findings in node->survey. It gets the list
 * of members from this machine's node, and asks each member for its status. If this machine's node
 * does not answer, the search uses the members and addresses that `survivors` already holds. */
void survivors_find(struct survivors *survivors, struct new_node *node);
