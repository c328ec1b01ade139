/* Shows the plan of a revert or a push, asks, and writes it. Functions return an exit status. */
#pragma once

#include "client/write/write_plan.h"

struct plan_options {
    const char *heading;  /* of the summary before the question */
    const char *activity; /* for the progress line */
    const char *finish;   /* the command that completes an interrupted run */
    /* Used instead of batch_write(), unless it is NULL. */
    int (*write)(struct batch *batch, const struct write_plan *plan);
};

/* Refuses a command line with which the question could not be asked. */
int plan_check_terminal(struct invocation *invocation);
/* `status` is the result of making the plan. */
int plan_run(struct write_plan *plan, int status, const struct plan_options *options);
