/*
 * former: moves or copies the data and TLS files of a machine's earlier cluster to a safe place. It
 * deletes no keys and no data, and each step can be repeated. The data goes to a subdirectory of
 * the data directory, because that directory may be on a separate disk.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

/* Disables and stops the node's unit before its data is changed. Disabling keeps a reboot from
 * starting the node with incomplete data. Returns ERROR_BUSY if the node is running outside that
 * unit. */
[[nodiscard]] int former_stop_node(struct new_node *node);
/* Stops the node, and moves its data to the subdirectory "former". The node then starts empty. */
[[nodiscard]] int former_move_data(struct new_node *node);
/* Copies the node's data to the subdirectory "former". The node must be stopped. */
[[nodiscard]] int former_copy_data(struct new_node *node);
/* Whether the disk has room for former_copy_data(). */
bool former_copy_fits(const struct new_node *node);

/* Moves the keys and certificates in a directory, if it has any, to DIRECTORY.former-TIME. */
[[nodiscard]] int former_move_credentials(struct task *task, const char *directory);
/* Copies the keys and certificates in a directory to DIRECTORY.former-TIME, without telling the
 * user. If there was anything to copy, *ret_place gets the path of the copy (malloc'd). */
[[nodiscard]] int former_copy_credentials(struct task *task, const char *directory,
                                          char **ret_place);

/*
 * Deletes the saved addresses of the earlier cluster's members. Commands could otherwise fail over
 * to that cluster, since it may have the same CA.
 *
 * `own_directory` is the directory of the caller's certificate, or NULL. If it has a client.conf
 * for the earlier cluster, the endpoints in that file are replaced with `members`, the client
 * addresses of the new cluster.
 */
[[nodiscard]] int former_forget_members(const struct new_node *node, const char *own_directory,
                                        const char *members);
/* Records in the calling user's files that a restore or recovery has replaced the clusters listed
 * in `replaced`. The user's commands then refuse those clusters, without first having to learn of
 * the replacement from the new cluster. */
void former_refuse_clusters(const struct new_node *node, const struct cluster_ids *replaced,
                            const char *own_directory);
/* Call this after a join. If the user's files list the joined cluster as replaced by a restore or
 * recovery, this warns that the user's commands will refuse the cluster. `directory` has the TLS
 * files from the join, and `own_directory` has the user's. */
void former_warn_if_refused(uint64_t cluster_id, const char *directory, const char *own_directory);
