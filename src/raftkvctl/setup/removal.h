/* removal: deletes what "raftkvctl init" and "raftkvctl join" have created. It is not an error if
 * something has already been deleted. */
#pragma once

#include "raftkvctl/setup/new_node.h"

/* Disables and stops the unit. */
[[nodiscard]] int remove_unit(struct task *task, const char *unit);
/* Deletes the keys, certificates and CRLs in the directory. `what` names them in the report. */
[[nodiscard]] int remove_credentials(struct task *task, const char *directory, const char *what);
[[nodiscard]] int remove_file(struct task *task, const char *path);
/* Deletes a directory and its contents, without telling the user. */
[[nodiscard]] int remove_directory(struct task *task, const char *path);
/* Deletes a configuration file, unless the user has written it. */
[[nodiscard]] int remove_own_configuration(struct task *task, const char *directory,
                                           const char *name);

/* Locks a data directory, if it exists, so that its node cannot start. Returns ERROR_BUSY if the
 * node is running; with `waits`, it first waits until the task's time limit. The caller closes
 * *lock, also after an error. */
[[nodiscard]] int lock_data(struct task *task, const char *directory, bool waits, int *lock);
/* Lists the subdirectories with old data that no other member has: "former" and "diverged". Returns
 * their paths as text for a message (malloc'd), or NULL if neither exists. */
char *list_last_copies(const char *directory);
/* Deletes the node's data. The old data in the subdirectories "former" and "diverged" is deleted
 * only if the user has been warned of that (HAZARD_FORMER_DATA). The data directory itself stays if
 * it is a mount point, or has other files. */
[[nodiscard]] int remove_data(const struct new_node *node);
/* Deletes the list of members' addresses that raftkvctl has saved in the TLS directory
 * `directory`. */
[[nodiscard]] int remove_saved_members(struct task *task, const char *directory);
