/*
 * expired_authority: once the CA has expired, the members cannot connect to each other, and so
 * cannot replace it. Each member therefore first extends its own copy of the CA's certificate.
 */
#pragma once

#include "client/setup/new_node.h"

/* Extends the CA's certificate, and updates the TLS files of the CA, of this machine's nodes and of
 * root. `own_directory` has root's files, and may be NULL. */
int expired_authority_extend(struct new_node *node, const char *own_directory);
/* Call this after expired_authority_extend(). If the node does not answer, this restarts it, so
 * that it loads the extended CA. It then records in node->survey whether other members seem to
 * still have the expired CA. If the user has to restart the node, because it has no systemd unit,
 * this only sets task->awaits to the command to run. */
int expired_authority_load(struct new_node *node);
