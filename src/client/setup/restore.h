/* restore: the steps that --restore= adds to init, in their order. */
#pragma once

#include "backup/format/backup.h"
#include "client/setup/restored_access.h"
#include "client/setup/survivors.h"

/* Needs restore_deinit(). */
struct restore {
    struct new_node *node;
    const char *label; /* of the source, for messages */
    char *origin;      /* the sentence from backup_describe_origin(); may be NULL */
    bool is_archive, is_stream;
    struct cluster_ids replaces;   /* if the plan has STEP_REPLACE_CLUSTER */
    struct backup_summary summary; /* zeroed if an unfinished run has made the backup unnecessary */
    struct restored_access access;
};

void restore_deinit(struct restore *restore);

/* These two complete the node's survey, and change nothing. The first reads the saved CA and the
 * whole backup. `caller` is the IP address that dials the peer port, or NULL. */
int restore_examine_source(struct restore *restore);
void restore_examine_cluster(struct restore *restore, const char *own_directory,
                             const char *caller);
/* Reports the backup and what it cannot show, once the plan is accepted. */
void restore_begin(const struct restore *restore);
/* For a new NAME.conf: adds the backup's ports, and says which of its settings to copy. */
void restore_inherit_settings(const struct restore *restore, struct inheritance *inheritance);
/* Sets aside what is in the way, and installs the saved CA. */
int restore_prepare_files(struct new_node *node);
/* Has raftkvd write the data. */
int restore_data(const struct restore *restore);
/* Once the node runs: says who can use the cluster. */
int restore_report(struct new_node *node, const char *own_directory);
