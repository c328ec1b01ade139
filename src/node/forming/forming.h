/*
 * forming: how a cluster comes to exist. It only acts on a node without a cluster, and writes
 * nothing to the log but entry 1. Within src/node it may use core and peers.
 */
#pragma once

#include "node/peers/peers.h"

/* The write of entry 1 on a running node. */
struct creation {
    struct node *node;
    bool in_flight; /* meanwhile the node takes no messages from leaders */
    struct job job;
    uint64_t cluster_id, term;
    struct log_entry entry;
    int result;
    bool has_id; /* the data directory has the cluster id, so there is no way back */
};

struct forming {
    struct creation creation;
};

/* creation.c */
/* Before the member exists: creates a single-node cluster if the directory is empty and `bootstrap`
 * is set, or completes an interrupted creation. Updates `recovery`. */
int creation_at_start(struct node *node, bool bootstrap, struct log_recovery *recovery,
                      struct failure *failure);
/* Implements service_node.create_cluster(). */
int creation_request(void *data, struct failure *failure);
