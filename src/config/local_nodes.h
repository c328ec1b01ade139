/* What a client can learn about the nodes of its machine from their files in /etc/raftkv. */
#pragma once

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/limits.h"

/* This name exists in /etc/raftkv/NAME if that node was restored only as a test. */
#define LOCAL_REHEARSAL_DIRECTORY "rehearsal"
/* If this file exists in a user's state directory, the default endpoint is known to lead to
 * something other than the machine's only node. */
#define LOCAL_NOTE_FILE "default-endpoint"

struct local_node {
    char name[MEMBER_NAME_MAX + 1];
    bool is_rehearsal;
    /* The first error in the node's files, or ERROR_OK. A running node is not affected by such an
     * error, so the other fields are set from the valid lines. */
    struct failure error;
    char listen_clients[LISTEN_ADDRESSES_MAX * (ADDRESS_MAX + 1)];
    char advertise_clients[ADDRESS_MAX + 1];
    bool has_tls;
    bool allows_plain;
    bool requires_certificate;
    char data_directory[PATH_MAX];
};

/* Lists the configured nodes, running or not. Returns their number, and sets *ret to a malloc'd
 * array sorted by name.
 *
 * A configuration file is skipped if its node has no data, no certificate and no client port of its
 * own, while another node of the machine is in use. Such a file is a copy, a misplaced drop-in or
 * unrelated. */
size_t local_nodes_list(struct local_node **ret);
/* Like local_nodes_list(), but skips no configuration file. */
size_t local_nodes_list_all(struct local_node **ret);
/* Like local_nodes_list(), but appends the node named `without_file`, a name that
 * local_node_without_file() has returned. That node gets the settings of its drop-ins, and an error
 * that names the missing file. */
size_t local_nodes_list_with(const char *without_file, struct local_node **ret);
/* Returns the address (malloc'd) at which a client on this machine connects to the node. */
char *local_node_endpoint(const struct local_node *node);
/* Whether the node listens for clients at the port of one of these addresses. */
bool local_node_has_port_of(const struct local_node *node, const char *addresses);
/* The endpoint of the machine's only node. NULL if there is no such node, if it is a rehearsal, or
 * if the default endpoint is known to belong to something else. */
char *local_nodes_sole_endpoint(void);
/* Reads the cluster's ID from the node's data directory. Returns 0 if the node is in no cluster, or
 * if the caller may not read that directory. */
uint64_t local_node_cluster_id(const struct local_node *node);
/* Whether the node's data directory says that it was removed from its cluster. False if the caller
 * may not read that directory. */
bool local_node_is_removed(const struct local_node *node);
/* The name (malloc'd) of a member that has data in the default place but no NAME.conf, or NULL. */
char *local_node_without_file(void);

/* Whether /etc/raftkv/client.conf configures a node named "client", instead of raftkvctl. */
bool local_node_is_named_client(void);
