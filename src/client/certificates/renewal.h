/* renewal: has a node renew a user's certificate that came from init or from an invitation. */
#pragma once

#include "client/core/invocation.h"

/* Whether this "certificate" command is such a renewal. The settings must have been loaded. */
bool renewal_needs_node(const struct arguments *arguments);
/*
 * Prepares for loading the settings again: selects the certificate's directory for TLS, and its
 * client.conf if it has one. Root becomes the owner of the directory, who could otherwise redirect
 * root's writes. Returns an exit status.
 */
int renewal_prepare(struct invocation *invocation, struct arguments *arguments);
/* Renews the certificate now, or with --follow whenever it is due, and keeps the endpoints in its
 * client.conf current. Returns an exit status. */
int renewal_run(struct invocation *invocation, struct arguments *arguments);

/* After another command: renews the caller's certificate if it is due and the caller owns it. */
void renewal_run_if_due(const struct arguments *arguments);

/* Moves the caller's files to the new CA, if the node at the transport is replacing its own. */
void renewal_follow_rotation(const struct arguments *arguments, struct transport *transport);

/* The instance of raftkv-renew@.service for an absolute path (malloc'd). */
char *renewal_unit_name(const char *directory);
