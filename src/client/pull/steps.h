/* The state of a pull, and its steps. Functions that return an int return an exit status. */
#pragma once

#include "client/pull/report.h"
#include "client/rollout/turn.h"

struct pull {
    struct invocation *invocation;
    const char *prefix;
    struct pull_target target;
    struct pull_hooks hooks;
    struct pull_report report;
    int signals;
    bool leaves_command; /* that of an earlier pull is due, and this one has none */

    struct raftkv_client *client; /* the transport's, unless `endpoints` is set */
    char *endpoints;              /* of client.conf, once they have changed */
    struct raftkv_mirror *mirror; /* with --follow, it also changes while a hook runs */
    uint64_t revision;  /* of the mirror's last change; 0: a part of it has yet to arrive */
    uint64_t burst_end; /* the latest time for the update; LOOP_NEVER: no change is waiting */

    uint64_t due[PULL_STEP_COUNT];      /* as loop_now(), or LOOP_NEVER */
    uint64_t retry_ms[PULL_STEP_COUNT]; /* 0: the last attempt has succeeded */

    struct rollout_version version; /* of the last update that has begun */
    struct reporter reporter;
    struct rollout_turn turn;
    uint64_t
        withdrawn_token; /* the token of the last trial that ended without testing its version */
    bool keeps_failed_files; /* a rollback could not put the previous files back */
};

/* Replaces the mirror with one that has yet to read the keys. */
void pull_start_mirror(struct pull *pull);
/* The same, and waits for the newest keys. Returns NULL, or why they cannot be read. */
const struct raftkv_failure *pull_read_keys(struct pull *pull);
/* Repeats the step later if it has failed. */
void pull_schedule(struct pull *pull, enum pull_step step, bool has_failed);

/* Starts an update to the mirror's keys. Changes from now on need another one. Returns the failure
 * of keys that cannot be installed. */
int pull_begin_update(struct pull *pull, struct pull_update *ret, struct failure *failure);
/* Reports the result of that, or of pull_update_run(). `failure` is NULL after a success. */
void pull_end_update(struct pull *pull, const struct pull_update *update,
                     const struct failure *failure);
/* All three in a row. */
int pull_update_directory(struct pull *pull);
/* Records that the directory holds the version of the update. */
void pull_note_installed(struct pull *pull);

/* Only runs the command. Returns 0, or another value with the failure. */
int pull_try_command(struct pull *pull, struct job_outcome *outcome, struct failure *failure);
/* Records that it has succeeded. Returns the same. */
int pull_finish_command(struct pull *pull, struct failure *failure);
/* Both in a row, and reports the result. */
int pull_run_command(struct pull *pull);

/* Sets the state in the machine's report, or in a copy. `reason` and `outcome` may be NULL. */
void pull_describe(const struct pull *pull, struct rollout_report *report, enum machine_state state,
                   const char *reason, const struct job_outcome *outcome);

static inline void pull_set_state(struct pull *pull, enum machine_state state) {
    pull_describe(pull, &pull->reporter.report, state, NULL, NULL);
}
