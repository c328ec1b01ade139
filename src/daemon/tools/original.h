/*
 * original: decides which clusters --restore and --recover replace, unless --replaces= says so.
 *
 * If most of the old members accept connections, the new cluster is probably a test, whose clients
 * must not refuse the original. It then replaces none, which is reported on standard error. Each
 * silent member takes a second.
 */
#pragma once

#include "backup/backup_source.h"
#include "offline/offline.h"

/* Moves the source's file offset. */
struct cluster_ids original_of_restore(const struct backup_source *source);
struct cluster_ids original_of_recovery(const struct offline *offline);
