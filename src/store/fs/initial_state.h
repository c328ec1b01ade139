/*
 * initial_state: restored data with which the node is to form a cluster. It waits in the directory
 * `initial` of an otherwise empty data directory, as a state and the file `cluster`. Functions take
 * the path of the data directory, and return a negative errno.
 */
#pragma once

#include "cluster/initial_cluster.h"

#define INITIAL_STATE_DIRECTORY "initial"

struct initial_state {
    char members[INITIAL_CLUSTER_SIZE]; /* as InitialCluster= */
    /* Covers the data, and everything else that the initial members must agree on. Never 0. */
    uint64_t checksum;
    uint64_t first_index; /* the index that this node proposes for the cluster's first entry */
};

/* Creates the empty directory for the state. The caller frees *ret_state_path. */
[[nodiscard]] int initial_state_begin(const char *directory, char **ret_state_path);
[[nodiscard]] int initial_state_write(const char *directory, const struct initial_state *initial);
/* Returns -ENOENT if there is no initial state, or -EBADMSG if it is damaged. */
[[nodiscard]] int initial_state_read(const char *directory, struct initial_state *ret);
/* Returns 1 if an initial state, or a part of one, exists; otherwise 0. */
[[nodiscard]] int initial_state_exists(const char *directory);
/* Durably moves the initial state to `state_path`, replacing the node's state, which must not be
 * open. A second call does nothing. */
[[nodiscard]] int initial_state_activate(const char *directory, const char *state_path);
/* Removes what is left of the initial state. */
[[nodiscard]] int initial_state_remove(const char *directory);
