/* renewal: asks a node to renew a user's certificate that came from init or from an invitation. */
#pragma once

#include "raftkvctl/core/invocation.h"

/* Whether "certificate renew" must ask a node to renew the user's certificate in this directory. */
bool renewal_needs_node(const struct arguments *arguments, const char *directory);
/*
 * Asks a node to renew the certificate in `directory`: once, or with --follow whenever renewal is
 * due. If the directory has a client.conf, the function uses the endpoints in that file, and keeps
 * them current. Root acts as the directory's owner (owned_directory.h). Returns an exit status.
 */
[[nodiscard]] int renewal_run(struct invocation *invocation, const char *directory);

/* Renews the user's certificate as a side effect of an ordinary command, after that command has
 * run. Does nothing unless renewal is due and the user owns the certificate's directory.
 * `round_trip_ms` is what the command has measured. */
void renewal_run_if_due(const struct route *route, uint32_t round_trip_ms);

/* If the connected node reports that the CA is being replaced, updates the user's TLS files for the
 * new CA. */
void renewal_follow_rotation(const struct invocation *invocation, struct transport *transport);

/* Returns the name (malloc'd) of the raftkv-renew@.service instance that renews the certificate in
 * `directory`, which is an absolute path. */
char *renewal_unit_name(const char *directory);
