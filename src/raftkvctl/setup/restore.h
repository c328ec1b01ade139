/* restore: the additional steps of "raftkvctl init --restore=", declared in the order in which they
 * run. */
#pragma once

#include "backup/format/backup.h"
#include "raftkvctl/setup/restored_access.h"
#include "raftkvctl/setup/survivors.h"

/* The state of one restore. Release it with restore_deinit(). */
struct restore {
    struct new_node *node;
    const char *label; /* names the backup or archive in messages */
    bool is_archive, is_stream;
    /* The IDs of the old clusters that clients are to refuse after the restore. They are used only
     * if the plan has STEP_REPLACE_CLUSTER. */
    struct cluster_ids replaces;
    /* The summary from reading the backup. It may be all zero when an interrupted restore is
     * repeated: if the data is already written, the backup need not be read again. */
    struct backup_summary summary;
    struct backup_access access;
};

void restore_deinit(struct restore *restore);

/* Reads the CA (from --authority=, or else the machine's) and the whole backup, and records the
 * findings in node->survey. */
[[nodiscard]] int restore_examine_source(struct restore *restore);
/* Looks for members of the original cluster that are still running, and records the result in
 * node->survey. If another machine is trying to connect to this machine's peer port, it may be such
 * a member: pass its IP address as `caller`, and otherwise NULL. */
void restore_examine_cluster(struct restore *restore, const char *own_directory,
                             const char *caller);
/* Reports the backup's contents, cluster and date, and warns of later changes that the restore
 * undoes. Call it once the plan is accepted. */
void restore_begin(const struct restore *restore);
/* Fills `inheritance` with the backup's settings. If NAME.conf does not exist yet, it also adds the
 * backup's etcd and metrics ports to the node's addresses. */
void restore_inherit_settings(const struct restore *restore, struct inheritance *inheritance);
/* Prepares the machine for a restore. It moves the node's old data away (former.h), and also its
 * TLS files if they belong to another CA. Then it installs the CA from --authority=, if the plan
 * says so. It also sets task->admin_revoked and task->node_revoked. */
[[nodiscard]] int restore_prepare_files(const struct restore *restore);
/* Runs "raftkvd --restore=" to write the node's data. */
[[nodiscard]] int restore_data(const struct restore *restore);
/* Reports whether the users keep their certificates or need new invitations. Call it once the node
 * is running. */
[[nodiscard]] int restore_report(struct new_node *node, const char *own_directory);
