/* program: runs another program, and waits for it. Its messages go to standard error. */
#pragma once

#include "client/setup/task.h"

/* `words` ends with NULL. Root runs it as the owner of the file `owned`, unless that is NULL. */
int program_run(struct task *task, const char *const *words, const struct stat *owned);
/* Looks next to this program, in ../sbin, and in $PATH. *ret is malloc'd. */
int program_find_daemon(struct task *task, char **ret);
