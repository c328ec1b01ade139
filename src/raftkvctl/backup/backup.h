/* backup: the commands that save and check backups and archives. May use etcd, core and below. */
#pragma once

#include "raftkvctl/core/invocation.h"

[[nodiscard]] int run_backup(struct invocation *invocation, const struct arguments *arguments);
/* Returns whether a message on standard error would end up inside the backup. That happens if
 * "backup -" writes to standard output, and both streams go to the same file or pipe, as under
 * nohup(1). */
bool backup_receives_messages(const struct arguments *arguments);
[[nodiscard]] int run_check(struct invocation *invocation, const struct arguments *arguments);
/* Saves a current backup, and reads it back. Returns an exit status. */
[[nodiscard]] int backup_save_verified(struct invocation *invocation, const char *path,
                                       uint64_t *ret_cluster_id, uint64_t *ret_revision);
[[nodiscard]] int run_archive(struct invocation *invocation, const struct arguments *arguments);
[[nodiscard]] int run_backup_etcd(struct invocation *invocation, const struct arguments *arguments);
