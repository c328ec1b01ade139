/* renewal: has a node renew a user's certificate that came from init or from an invitation. */
#pragma once

#include "client/core/invocation.h"

/* Whether "certificate renew" is such a renewal, for the user's files in this directory. */
bool renewal_needs_node(const struct arguments *arguments, const char *directory);
/*
 * Renews the certificate now, or with --follow whenever it is due. It takes the endpoints from the
 * directory's client.conf if there is one, and keeps them current. Root becomes the owner of the
 * directory, who could otherwise redirect root's writes. Returns an exit status.
 */
int renewal_run(struct invocation *invocation, const char *directory);

/* After another command: renews the caller's certificate if it is due and the caller owns it. */
void renewal_run_if_due(const struct route *route);

/* Moves the caller's files to the new CA, if the node at the transport is replacing its own. */
void renewal_follow_rotation(const struct invocation *invocation, struct transport *transport);

/* The instance of raftkv-renew@.service for an absolute path (malloc'd). */
char *renewal_unit_name(const char *directory);
