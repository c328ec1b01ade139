/* program: runs another program, and waits for it. The program's messages go to standard error. */
#pragma once

#include "raftkvctl/setup/task.h"

/* Runs the command in `words`, which ends with NULL, and fails unless its exit status is 0. If the
 * caller is root and `owned` is not NULL, the command runs as the owner of the file that `owned`
 * describes. */
[[nodiscard]] int program_run(struct task *task, const char *const *words,
                              const struct stat *owned);
/* Finds raftkvd next to this program, in ../sbin, or in $PATH. *ret gets its path (malloc'd). */
[[nodiscard]] int program_find_daemon(struct task *task, char **ret);
