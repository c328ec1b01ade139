/*
 * scheduled_backups: the daily backups that init and join turn on, and that leave deletes. They
 * hold every secret, so they go with the node's data. Backups that may be wanted stay.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

/* Enables the node's timer, and starts a backup without waiting for it. Does nothing if systemd or
 * the unit is missing, or the timer is masked. A failure is reported as a shortfall. */
void scheduled_backups_begin(const struct new_node *node);
/* Returns the directory (malloc'd) that scheduled_backups_end() empties if the cluster lives on,
 * or NULL if a person has set the backups up, changed or moved them. */
char *scheduled_backups_find_own(const struct new_node *node);
/* Deletes the backups of the node's cluster from that directory, if the cluster is known to live on
 * without the node. Names the directories in which backups remain. Stop the units first. */
[[nodiscard]] int scheduled_backups_end(const struct new_node *node, bool cluster_lives_on);
