/* What pull tells its user: results on standard output, problems on standard error or in the
 * journal, and both in the status of its unit. */
#pragma once

#include "client/pull/update.h"

enum pull_step { PULL_READ, PULL_UPDATE, PULL_COMMAND, PULL_TURN, PULL_STEP_COUNT };

struct pull_result {
    uint64_t revision; /* 0: there is no result */
    size_t files;
    bool changed;
};

/* The caller sets `output` and `target`, and zeroes the rest. */
struct pull_report {
    const struct output *output;
    const struct pull_target *target;

    char *problems[PULL_STEP_COUNT]; /* why each step has failed; NULL: it has not */
    char *excerpt;                   /* the end of the output of a failed --prepare= */
    char *status;                    /* the status that was last sent to systemd */

    /* The command may write data to standard output, so the result of an update is held back until
     * the command has run. See job/shared_output.h. */
    bool awaits_command, command_has_written;
    struct pull_result unprinted;
};

/* Sets the step's problem, or clears it with NULL. Logs the problem unless it is unchanged. */
void pull_report_problem(struct pull_report *report, enum pull_step step, const char *problem);
/* Prints the result of an update, and the output of --prepare=. `failure` is NULL after a
 * success. */
void pull_report_update(struct pull_report *report, const struct pull_update *update,
                        const struct failure *failure);
/* Call it after the command has run. Prints the result that was held back, if there is one. */
void pull_report_command(struct pull_report *report, const struct job_outcome *outcome);
/* Sends the unit's status to systemd, and reports the unit as ready if the directory holds a
 * revision. `activity` is a sentence about what pull is doing, or NULL. */
void pull_report_status(struct pull_report *report, const char *activity);
void pull_report_deinit(struct pull_report *report);
