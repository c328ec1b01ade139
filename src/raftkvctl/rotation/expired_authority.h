/*
 * expired_authority: once the CA has expired, the members cannot connect to each other, and so
 * cannot replace the CA. Each member therefore first extends the validity of its own copy of the
 * CA's certificate.
 *
 * The members thus end up with different certificates for the same key, so a rotation identifies
 * the old CA by its key.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

/* Extends the CA's certificate, and updates the TLS files of the CA, of this machine's nodes and of
 * root. `own_directory` has root's files, and may be NULL. */
[[nodiscard]] int expired_authority_extend(struct new_node *node, const char *own_directory);
/* Makes the node use the CA that expired_authority_extend() has extended, by restarting the node if
 * it does not answer. Then records in node->survey whether other members seem to still have the
 * expired CA. If the node has no systemd unit, the user has to restart it, and the function only
 * sets task->awaits to the command to run. */
[[nodiscard]] int expired_authority_load(struct new_node *node);
