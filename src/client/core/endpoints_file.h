/* endpoints_file: keeps the files of base/saved_endpoints.h current. */
#pragma once

#include "client/transport/route.h"
#include "client/transport/transport.h"

/*
 * Asks for the members, and replaces the route's endpoints_file or members_file if they have
 * changed. It does nothing unless the caller owns the file. With `trust_node`, the leader is asked
 * only to confirm a change.
 *
 * Returns 0, also if the cluster does not answer, or nonzero if the file cannot be replaced.
 */
int endpoints_file_update(const struct route *route, struct transport *transport, bool trust_node,
                          struct failure *failure);
/* Gives a client.conf from join the members of another cluster. Returns as file_replace(). */
int endpoints_file_change_cluster(const char *path, const char *members, bool *ret_changed,
                                  struct failure *failure);
/* Saves these members in a directory of TLS files. Returns as file_replace(). */
int members_file_save(const char *directory, const char *members, struct failure *failure);
