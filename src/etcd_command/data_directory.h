/* Checks and prepares the directory that --data-dir names. The node's own data directory
 * (DataDirectory=) is a subdirectory of it. */
#pragma once

#include "backup/format/backup_context.h"
#include "etcd_command/translation.h"
#include "offline/revision.h"

/* Refuses a --data-dir or --wal-dir that holds etcd's data, and says how to move it. Also refuses a
 * --data-dir that is itself the data directory of a node, or in which etcd's tools have failed to
 * restore a raftkv backup. */
[[nodiscard]] int data_directory_check(const struct settings *settings, struct failure *failure);
/* Returns whether the node already belongs to a cluster or was restored, and fills *ret if so. */
bool data_directory_read(const struct settings *settings, struct stored_member *ret);
/* Fills *ret for a node that is restored for these members, which are as in InitialCluster=. */
void data_directory_describe_restored(const struct settings *settings, const char *members,
                                      struct stored_member *ret);
/* Creates a file next to DataDirectory= that keeps etcd from starting on --data-dir. Without it,
 * etcd would not see the node's data, and would start as a healthy, empty store. */
void data_directory_keep_etcd_out(const char *directory);
/* Creates DataDirectory= and its parents unless they exist. Also keeps etcd out. */
[[nodiscard]] int data_directory_create(const struct translation *translation,
                                        struct failure *failure);

/* Warns if another restore may have the same revisions as the one that starts at `start`. */
void data_directory_warn_of_overlap(const struct revision_choice *start,
                                    const struct backup_context *context);

/* Creates and syncs a marker file that says that a restore has begun. The marker remains until
 * data_directory_unmark_restore() removes it. */
[[nodiscard]] int data_directory_mark_restore(const struct settings *settings,
                                              struct failure *failure);
void data_directory_unmark_restore(const struct settings *settings);
/* Refuses to start the node if a restore has not finished. If the start may create an empty
 * cluster, also refuses it if --data-dir holds old data that was renamed in preparation for a
 * restore. */
[[nodiscard]] int data_directory_check_start(const struct settings *settings,
                                             bool may_create_cluster, struct failure *failure);
