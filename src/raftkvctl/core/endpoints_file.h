/* endpoints_file: updates the files in which a client saves the members' addresses
 * (cluster/saved_endpoints.h), so that it still finds the cluster after machines are replaced. */
#pragma once

#include "raftkvctl/transport/route.h"
#include "raftkvctl/transport/transport.h"

/*
 * Asks the leader for the members' addresses and, if they have changed, saves them in
 * route->endpoints_file or route->members_file. Does nothing unless the calling user owns that
 * file.
 *
 * With `trust_node`, the connected node is asked first. If its own list of members matches the
 * file, the leader is not asked.
 *
 * Returns nonzero only if the file cannot be replaced. A cluster that does not answer is no error.
 */
[[nodiscard]] int endpoints_file_update(const struct route *route, struct transport *transport,
                                        bool trust_node, struct failure *failure);
/* Points the client.conf at `path` to another cluster, by replacing its endpoints with the
 * addresses in `members`. It changes only a file that "raftkvctl join" has written. Returns 0, or
 * nonzero with `failure` set. */
[[nodiscard]] int endpoints_file_change_cluster(const char *path, const char *members,
                                                bool *ret_changed, struct failure *failure);
/* Saves the members' addresses in a directory of TLS files. Returns 0, or nonzero with `failure`
 * set. */
[[nodiscard]] int members_file_save(const char *directory, const char *members,
                                    struct failure *failure);
