/* Shows the planned changes of a revert or a push, asks the user for confirmation, and writes them.
 * Functions return an exit status. */
#pragma once

#include "raftkvctl/bulk/write_plan.h"

struct plan_options {
    const char *heading;  /* starts the summary before the confirmation prompt */
    const char *activity; /* the verb in the progress line, such as "pushing" */
    const char *finish;   /* the command line that the user can run after an interruption */
    /* The function that writes one batch. If it is NULL, batch_write() is used. */
    int (*write)(struct batch *batch, const struct write_plan *plan);
};

/* Fails if the command would have to ask for confirmation, but standard input is not a terminal. */
[[nodiscard]] int plan_check_terminal(struct invocation *invocation);
/* Shows the plan for --dry-run, or asks for confirmation and writes it. `status` is the result of
 * making the plan; if it is nonzero, nothing is written. */
[[nodiscard]] int plan_run(struct write_plan *plan, int status, const struct plan_options *options);
