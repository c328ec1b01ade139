/*
 * original: decides which old clusters are replaced by the cluster that --restore or --recover
 * creates. It is used only if --replaces= is not given.
 *
 * If most of the old members answer, the new cluster is probably a copy. It then replaces nothing,
 * so that clients do not refuse the original. That choice is reported on standard error. Waiting
 * for a member that does not answer takes up to four seconds.
 */
#pragma once

#include "backup/backup_source.h"
#include "offline/offline.h"

/* Returns the clusters that a restore replaces. Moves the source's file offset. */
struct cluster_ids original_of_restore(const struct backup_source *source);
struct cluster_ids original_of_recovery(const struct offline *offline);
