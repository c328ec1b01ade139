/* removal: deletes what init and join have created. What is already gone is no error. */
#pragma once

#include "client/setup/new_node.h"

/* Disables and stops the unit. */
int remove_unit(struct task *task, const char *unit);
/* Deletes the keys, certificates and CRLs in the directory. `what` names them in the report. */
int remove_credentials(struct task *task, const char *directory, const char *what);
int remove_file(struct task *task, const char *path);
/* Deletes a directory with all that it holds, without a report. */
int remove_directory(struct task *task, const char *path);
/* Deletes a configuration file, unless the user has written it. */
int remove_own_configuration(struct task *task, const char *directory, const char *name);

/* Takes the lock of a data directory, if there is one, so that its node cannot start. Busy: the
 * node runs, and with `waits` has not stopped within the time limit. The caller closes *lock even
 * then. */
int lock_data(struct task *task, const char *directory, bool waits, int *lock);
/* The paths (a malloc'd list, or NULL) in a data directory of which no member has a copy. */
char *list_last_copies(const char *directory);
/* Deletes the data of the node, and those paths only if HAZARD_FORMER_DATA was announced. The
 * directory stays if it is a mount point, or has other files. */
int remove_data(const struct new_node *node);
/* Deletes the addresses of members that raftkvctl has saved beside a certificate. */
int remove_saved_members(struct task *task, const char *directory);
