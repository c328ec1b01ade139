/* The directory of --data-dir. It holds the node's data directory. */
#pragma once

#include "etcd_command/translation.h"

/* Refuses a --data-dir or --wal-dir that holds etcd's data, and says how to move it. Also refuses a
 * --data-dir that is itself the data directory of a node, or in which etcd's tools have failed to
 * restore a raftkv backup. */
int data_directory_check(const struct settings *settings, struct failure *failure);
/* Returns whether the node already belongs to a cluster or was restored, and fills *ret if so. */
bool data_directory_read(const struct settings *settings, struct stored_member *ret);
/* Creates DataDirectory= and its parents unless they exist. Also creates a file that keeps etcd
 * from starting on --data-dir. */
int data_directory_create(const struct translation *translation, struct failure *failure);

/* Durably records that a restore has begun, until it is unmarked. */
int data_directory_mark_restore(const struct settings *settings, struct failure *failure);
void data_directory_unmark_restore(const struct settings *settings);
/* Refuses to start after a restore that has not finished, and to create an empty cluster next to
 * data that was renamed for a restore. */
int data_directory_check_start(const struct settings *settings, bool may_create_cluster,
                               struct failure *failure);
