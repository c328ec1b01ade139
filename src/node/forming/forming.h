/*
 * forming: how a cluster comes to exist. It only acts on a node without a cluster, and writes
 * nothing to the log but entry 1. Within src/node it may use core and peers.
 */
#pragma once

#include "node/forming/agreement.h"
#include "node/peers/peers.h"
#include "store/fs/initial_state.h"

struct node_options;

/* The write of entry 1 on a running node. */
struct creation {
    struct node *node;
    bool in_flight; /* while this is set, the node accepts no messages from leaders */
    struct job job;
    uint64_t cluster_id, term;
    struct log_entry entry;
    int result;
    bool has_id; /* the cluster id is in the data directory, so the creation cannot be undone */
};

/* What this node knows about one of the nodes in InitialCluster=. */
struct listed_node {
    struct initial_node *initial;
    /* Host time of the next request for the node's identity; UINT64_MAX while a request is in
     * flight, and for this node itself. */
    uint64_t ask_at;
    bool was_asked; /* a request has ended, with or without an answer */
    struct identity identity;
    /* Why the node does not count toward a majority; ERROR_OK if it counts. */
    struct failure failure;
};

/* An empty node with InitialCluster= or Bootstrap=yes. Times are host times. */
struct initial_node {
    struct node *node;
    uint64_t turn_ms; /* about an election timeout */
    uint64_t wait_ms; /* for a former member to dial; 0 unless only this node is listed */
    struct agreement agreement;
    struct listed_node listed[INITIAL_MEMBERS_MAX];
    /* Since when a majority has been available; 0 while no cluster can be formed. */
    uint64_t majority_since;
    uint64_t changed_at; /* when this node's formation state last changed */
    uint64_t advance_at, not_before;
    char reported[768]; /* the text that was logged last */

    struct formation next; /* the next formation state, which takes effect once it is written */
};

/* The initial state that the node had at its start. */
struct restored_data {
    bool present;
    /* The state lists only one member; that member is this node, whatever its name and address. */
    bool alone;
    bool must_reopen;
    char name[MEMBER_NAME_MAX + 1]; /* the name that the state lists for this node's address */
    struct initial_state initial;

    /* The removal of the initial state: */
    const char *directory; /* NULL until the removal has begun */
    struct job job;
    int result;
};

struct forming {
    struct restored_data restored;
    struct creation creation;
    struct initial_node *initial; /* NULL unless the node started empty, and is to form a cluster */
};

/* creation.c */
/* Creates a single-node cluster if the directory is empty and `bootstrap` is set, or completes an
 * interrupted creation. Updates `recovery`. Call it before node->member is created. */
[[nodiscard]] int creation_at_start(struct node *node, bool bootstrap,
                                    struct log_recovery *recovery, struct failure *failure);
/* Implements service_node.create_cluster(). */
[[nodiscard]] int creation_request(void *data, struct failure *failure);
/* Whether this node has the chosen proposal, and is a member in its configuration. */
bool creation_is_initial_member(const struct node *node);
/* Starts to write the chosen proposal as the first entry. If the disk is full, the node stays
 * empty. */
void creation_write_chosen(struct node *node);
/* Returns the first log entry. It holds the chosen configuration, or else a configuration with only
 * this node. The caller frees the entry's data. */
struct log_entry creation_first_entry(const struct node *node, uint64_t cluster_id);
/* Logs that the node's cluster was created. `content` describes what the cluster starts with. */
void creation_announce(const struct node *node, const char *content);

/* restored.c. The functions are listed in the order in which a start calls them. Without an initial
 * state, they do nothing. */
/* Loads the initial state, before the directory is opened. Overrides the options that say how the
 * node finds a cluster. */
[[nodiscard]] int restored_load(struct node *node, struct node_options *options,
                                struct failure *failure);
[[nodiscard]] int restored_adapt_list(const struct node *node, const struct node_options *options,
                                      struct initial_cluster *list, struct failure *failure);
/* These three functions make the initial state the starting point of the new cluster. Call
 * restored_activate() before opening the state, restored_begin_state() after opening it, and
 * restored_begin_log() after opening the log. */
[[nodiscard]] int restored_activate(struct node *node, struct failure *failure);
[[nodiscard]] int restored_begin_state(struct node *node, struct failure *failure);
[[nodiscard]] int restored_begin_log(struct node *node, struct log_recovery *recovery,
                                     struct failure *failure);
/* These two functions remove the initial state once the node has received the cluster's state. */
void restored_tick(struct node *node);
uint64_t restored_deadline(const struct node *node);

/* formation.c */
/* Reads the node's formation state from disk into its identity. `list` is NULL without
 * InitialCluster=. */
[[nodiscard]] int formation_open(struct node *node, const struct initial_cluster *list,
                                 const struct node_options *options, struct failure *failure);
void formation_tick(struct node *node);
uint64_t formation_deadline(const struct node *node);
void formation_deinit(struct node *node);
