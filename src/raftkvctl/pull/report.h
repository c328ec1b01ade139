/* Pull's messages for the user. Results go to standard output, and problems go to standard error or
 * the journal. Both also appear in the status of pull's systemd unit. */
#pragma once

#include "raftkvctl/pull/update.h"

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

    char *problems[PULL_STEP_COUNT]; /* each step's error message, or NULL */
    char *excerpt;                   /* the end of the output of a failed --prepare= */
    char *status;                    /* the status that was last sent to systemd */

    /* Pull's result line must not mix with data that the user's command writes to standard output
     * (job/shared_output.h). If `awaits_command` is set, the line is held back until the command
     * has run. If the command has written to standard output (`command_has_written`), the line is
     * not printed there. */
    bool awaits_command, command_has_written;
    struct pull_result unprinted;
};

/* Sets the step's problem, or clears it with NULL. Logs the problem unless it is unchanged. */
void pull_report_problem(struct pull_report *report, enum pull_step step, const char *problem);
/* Prints the result of an update, and the output of --prepare=. `failure` is NULL after a
 * success. */
void pull_report_update(struct pull_report *report, const struct pull_update *update,
                        const struct failure *failure);
/* Call it after the user's command has run. Prints the update's result line, if
 * pull_report_update() has held it back. */
void pull_report_command(struct pull_report *report, const struct job_outcome *outcome);
/* Sends the unit's status to systemd, and reports the unit as ready if the directory holds a
 * revision. `activity` is a sentence about what pull is doing, or NULL. */
void pull_report_status(struct pull_report *report, const char *activity);
void pull_report_deinit(struct pull_report *report);
