/*
 * rehearsal: a restore that only tests a backup. Its machine may be a client of the real cluster,
 * with the same CA, so the certificates do not show which files are the rehearsal's.
 *
 * It keeps its administrator's files in /etc/raftkv/NAME/rehearsal, with a list of the other
 * directories that it has filled. That directory is created first and deleted last.
 */
#pragma once

#include "client/setup/new_node.h"

/* Adds to the survey what decides about a rehearsal. */
void rehearsal_examine(struct new_node *node);

/* Writes the list, and so marks the node as a rehearsal. */
int rehearsal_begin(struct new_node *node, const char *own_directory);
/* Once the node is configured: writes its client.conf, and a certificate for the caller. */
int rehearsal_configure(struct new_node *node, int64_t lifetime);
/* Says how to use and to end it. */
void rehearsal_report(const struct new_node *node);

bool rehearsal_has_created_authority(const struct new_node *node);
/* Deletes the administrator's files and the list, if the node has them. */
int rehearsal_end(struct new_node *node);
