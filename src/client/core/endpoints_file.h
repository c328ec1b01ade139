/* endpoints_file: updates the files in which a client saves the members' addresses
 * (base/saved_endpoints.h), so that it still finds the cluster after machines are replaced. */
#pragma once

#include "client/transport/route.h"
#include "client/transport/transport.h"

/*
 * Asks the cluster for its members, and rewrites the route's endpoints_file or members_file if the
 * members have changed. Does nothing unless the calling user owns that file. With `trust_node`, the
 * connected node is asked first, and the leader only if that node reports a change.
 *
 * Returns 0, also if the cluster does not answer, or nonzero if the file cannot be replaced.
 */
int endpoints_file_update(const struct route *route, struct transport *transport, bool trust_node,
                          struct failure *failure);
/* Replaces the endpoints in a client.conf that join has written with the members of another
 * cluster. Returns 0, or nonzero with `failure` set. */
int endpoints_file_change_cluster(const char *path, const char *members, bool *ret_changed,
                                  struct failure *failure);
/* Saves the members' addresses in a directory of TLS files. Returns 0, or nonzero with `failure`
 * set. */
int members_file_save(const char *directory, const char *members, struct failure *failure);
