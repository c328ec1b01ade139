/*
 * rehearsal: a restore that only tests a backup.
 *
 * The machine may also be a client of the real cluster, which has the same CA. Ending the rehearsal
 * must not delete that client's files. So a rehearsal keeps its admin certificate in a directory of
 * its own, /etc/raftkv/NAME/rehearsal. A file there lists the other directories in which the
 * rehearsal has put TLS files. The rehearsal's directory is created first and deleted last.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

/* Records facts about the machine in node->survey, such as whether it is set up as a client.
 * plan_make() uses them to decide whether a restore is only a test (a rehearsal). */
void rehearsal_examine(struct new_node *node);

/* Creates the rehearsal's directory, which marks the node as a rehearsal, and lists there the other
 * directories that the rehearsal will fill. */
[[nodiscard]] int rehearsal_begin(struct new_node *node, const char *own_directory);
/* Writes the rehearsal's client.conf, and a certificate for the user if the plan has
 * STEP_CERTIFY_CALLER. Call it after the node is configured. */
[[nodiscard]] int rehearsal_configure(struct new_node *node, int64_t lifetime);
/* Tells the user how to reach the rehearsal, and how to end it. */
void rehearsal_report(const struct new_node *node);

bool rehearsal_has_created_authority(const struct new_node *node);
/* If the node is a rehearsal, deletes the rehearsal's directory and its certificates for admin. */
[[nodiscard]] int rehearsal_end(struct new_node *node);
