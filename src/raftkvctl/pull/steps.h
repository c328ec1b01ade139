/* The state of a pull, and its steps: reading the keys, updating the directory, and running the
 * command. An int result is an exit status, unless the function's comment says otherwise. */
#pragma once

#include "raftkvctl/pull/pushed_modes.h"
#include "raftkvctl/pull/report.h"
#include "raftkvctl/rollout/turn.h"

struct pull {
    struct invocation *invocation;
    const char *prefix;
    struct pull_target target;
    struct pull_hooks hooks;
    struct pull_report report;
    int signals;
    /* An earlier pull has changed the files, but has not run the user's command successfully. This
     * pull was given no command, so it leaves that job to a later pull. */
    bool leaves_command;

    /* Normally borrowed from the transport. If `endpoints` is set, pull has created its own client,
     * and must free it. */
    struct raftkv_client *client;
    /* The endpoints in client.conf if they have changed since pull started, and otherwise NULL. */
    char *endpoints;
    /* A copy of the prefix's keys in memory. With --follow, it can change whenever `client`
     * processes events. */
    struct raftkv_mirror *mirror;
    /* The revision of the mirror's last change. It is 0 while the mirror is still loading the keys,
     * or is in the middle of a change. */
    uint64_t revision;
    bool has_read; /* a mirror has been complete; later ones ignore --stale, and so never go back */
    /* `mirror` has started stale, and is older than the directory, so it is not installed. The node
     * may be behind, or the cluster may have been replaced; only a leader can tell which. */
    bool is_outdated;
    /* While keys keep changing, the update is delayed until this time at most. LOOP_NEVER if no
     * change is waiting to be installed. */
    uint64_t burst_end;
    struct pushed_modes modes;

    /* When each step runs next, on the clock of loop_now(), or LOOP_NEVER. */
    uint64_t due[PULL_STEP_COUNT];
    /* For each step, the delay before its latest retry; 0 once the step has succeeded. */
    uint64_t retry_ms[PULL_STEP_COUNT];

    struct rollout_version version; /* the version of the running or most recent update */
    struct reporter reporter;
    struct rollout_turn turn;
    bool keeps_failed_files; /* a rollback could not put the previous files back */
};

/* Discards pull's copy of the keys (`mirror`), and starts reading them again without waiting. */
void pull_start_mirror(struct pull *pull);
/* Reads the newest keys from the cluster into a new pull->mirror, and waits until that is done.
 * Returns NULL, or the reason why the keys cannot be read. With --stale, check `is_outdated`. */
const struct raftkv_failure *pull_read_keys(struct pull *pull);
void pull_resume_mirror(struct pull *pull);
/* If `has_failed`, schedules a retry of the step, with a delay that grows after each failure.
 * Otherwise takes the step off the schedule. */
void pull_schedule(struct pull *pull, enum pull_step step, bool has_failed);

/* Prepares *ret for installing the keys that pull->mirror holds now. Later changes of the keys need
 * another update. Fails, with `failure` set, if the keys cannot be installed as files, or with
 * EXIT_STATUS_LOCAL if their modes cannot be read now.
 *
 * Reading the modes pauses the mirror. Call pull_resume_mirror() once the files are written. */
[[nodiscard]] int pull_begin_update(struct pull *pull, struct pull_update *ret,
                                    struct failure *failure);
/* Reports the result of pull_begin_update() or pull_update_run(). `failure` is NULL after a
 * success. */
void pull_end_update(struct pull *pull, const struct pull_update *update,
                     const struct failure *failure);
/* Installs the keys in pull->mirror as files in the pulled directory, and reports the result. */
int pull_update_directory(struct pull *pull);
/* After a successful update, records the installed version in the machine's report. With --follow,
 * also saves the version's ID on disk. */
void pull_note_installed(struct pull *pull);

/* Runs the command without recording its result. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int pull_try_command(struct pull *pull, struct job_outcome *outcome,
                                   struct failure *failure);
/* Records the command's success. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int pull_finish_command(struct pull *pull, struct failure *failure);
/* Runs the command, and records and reports its result. After a failure, schedules it again. */
int pull_run_command(struct pull *pull);

/* Stores `state`, `reason` and the output of a failed hook (from `outcome`) in `report`. `report`
 * is either the machine's regular report, or the report for its trial key. `reason` and `outcome`
 * may be NULL. */
void pull_describe(const struct pull *pull, struct rollout_report *report, enum machine_state state,
                   const char *reason, const struct job_outcome *outcome);

static inline void pull_set_state(struct pull *pull, enum machine_state state) {
    pull_describe(pull, &pull->reporter.report, state, NULL, NULL);
}
