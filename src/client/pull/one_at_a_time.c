/*
 * A turn:
 *
 * 1. The machine gets the lock, and then reads the trials and the newest keys.
 * 2. A trial of this version is from a turn that has not succeeded, so the machine leaves.
 * 3. It writes its own trial. From now on, the rollout stops unless step 5 is reached.
 * 4. It prepares, exchanges, and runs the command.
 * 5. It deletes the trial, on condition that it still has the lock. That also shows that the new
 *    files have not cut it off.
 *
 * If step 4 or 5 fails, it puts the previous files back, and adds the reason to its trial.
 */
#include "client/pull/one_at_a_time.h"

#include <inttypes.h>
#include <poll.h>

#include "library/internal.h"

/* Deliberate defects exist only in a program of the tests, which must find each of them. */
#ifdef RAFTKV_DEFECTS
#define TURN_DEFECT(name) (strcmp(getenv("TURN_DEFECT") ?: "", name) == 0)
#else
#define TURN_DEFECT(name) false
#endif

struct attempt {
    struct pull *pull;
    struct pull_update update;
    enum trial_kind kind;
    struct rollout_report trial;
    bool is_announced;          /* the trial may be in the cluster */
    struct job_outcome outcome; /* of the command */
    struct failure failure;
};

static bool is_ending(const struct pull *pull) {
    return poll(&(struct pollfd){.fd = pull->signals, .events = POLLIN}, 1, 0) > 0;
}

/* Also ends the turn. */
static void try_again_later(struct pull *pull, const char *problem) {
    turn_leave(&pull->turn);
    pull_report_problem(&pull->report, PULL_TURN, problem);
    pull_schedule(pull, PULL_TURN, true);
}

/* ---- stops ---- */

static bool is_stopped_by(const struct attempt *attempt, enum trial_kind kind) {
    const struct rollout_report *own = &attempt->trial, *other = &attempt->pull->turn.trials[kind];
    bool has_same_leased = version_equal(other->leased, own->leased);

    if (!version_equal(other->wanted, own->wanted))
        return false;
    if ((TURN_DEFECT("vanishing-ignored") && other->state == MACHINE_UPDATING) ||
        (TURN_DEFECT("failure-ignored") && other->state == MACHINE_FAILED) ||
        (TURN_DEFECT("backend-ends-stop") && !has_same_leased))
        return false;
    /* A machine that already runs the version keeps following the leased keys. */
    if (kind == TRIAL_VERSION)
        return attempt->kind == TRIAL_VERSION;
    /* No push removes a bad leased key, so the machine that has failed tries each later set. */
    return has_same_leased || !report_is_same_machine(other, own);
}

static void wait_for_end_of_stop(struct pull *pull, const struct rollout_report *stop) {
    _cleanup_free_ char *problem = xasprintf("The rollout of version %s has stopped at %s: %s",
                                             stop->wanted.text, stop->host, report_reason(stop));

    pull_report_problem(&pull->report, PULL_TURN, problem);
    pull_set_state(pull, MACHINE_WAITING);
    turn_leave(&pull->turn);
    turn_watch_trials(&pull->turn);
}

/* ---- the update ---- */

static int announce(struct attempt *attempt, struct failure *failure) {
    attempt->is_announced = true;
    return turn_set_trial(&attempt->pull->turn, attempt->kind, &attempt->trial, failure);
}

/* With a version that the machine already runs, as after each boot, only an exchange is a trial. */
static int before_prepare(void *data, struct failure *failure) {
    struct attempt *attempt = data;

    if (attempt->kind != TRIAL_VERSION)
        return 0;
    pull_set_state(attempt->pull, MACHINE_UPDATING);
    return announce(attempt, failure);
}

static int before_switch(void *data, const struct tree_listing *old_files,
                         struct failure *failure) {
    struct attempt *attempt = data;
    int r = announce(attempt, failure); /* the turn may have been lost during --prepare= */

    return r != 0 ? r : pull_target_keep_previous(&attempt->pull->target, old_files, failure);
}

/* Also deletes the trials of other versions, so that a later push of one is tried again. */
static int confirm(struct attempt *attempt) {
    struct rollout_turn *turn = &attempt->pull->turn;

    for (enum trial_kind kind = 0; kind < TRIAL_KIND_COUNT; kind++) {
        const struct rollout_report *found = &turn->trials[kind];
        bool is_own = kind == attempt->kind && attempt->is_announced;
        bool is_obsolete =
            found->token > 0 &&
            (kind == TRIAL_LEASED || !version_equal(found->wanted, attempt->trial.wanted));
        int r = is_own || is_obsolete ? turn_set_trial(turn, kind, NULL, &attempt->failure) : 0;

        if (r != 0 && !TURN_DEFECT("lost-turn-ignored"))
            return r;
    }
    return 0;
}

/* Returns the machine's new state, which is MACHINE_CURRENT after a success. */
static enum machine_state install(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    struct pull_target *target = &pull->target;
    bool runs_command;

    attempt->update.guard = (struct update_guard){before_prepare, before_switch, attempt};
    attempt->update.is_trial = true;
    if (pull_update_run(&attempt->update, &attempt->failure) != 0)
        return MACHINE_REJECTED;
    pull_report_update(&pull->report, &attempt->update, NULL);
    runs_command = target->command_due;
    if (runs_command && pull_try_command(pull, &attempt->outcome, &attempt->failure) != 0)
        return MACHINE_FAILED;
    if (pull->version.key_count > 0 &&
        key_files_note_pushed(attempt->update.keys, &attempt->failure) != 0)
        return MACHINE_FAILED;
    if (confirm(attempt) != 0)
        return MACHINE_FAILED;
    if (runs_command && pull_finish_command(pull, &attempt->failure) != 0)
        return MACHINE_FAILED;
    return MACHINE_CURRENT;
}

/* ---- failures ---- */

/* Returns a sentence about the result, or NULL if there was nothing to undo. */
static const char *put_files_back(struct pull *pull) {
    struct failure failure = {0};
    int r = pull_target_restore_previous(&pull->target, &failure);

    if (r == ERROR_NOT_FOUND)
        return NULL;
    if (r != 0) {
        pull_report_problem(&pull->report, PULL_UPDATE, failure.message);
        pull->reporter.report.held = (struct version_id){0};
        return "The previous files cannot be put back; see the machine's journal.";
    }
    return pull->target.revision > 0 ? "The previous files are back."
                                     : "The directory is empty again.";
}

void pull_undo_interrupted_turn(struct pull *pull) {
    const char *result = TURN_DEFECT("restart-keeps-files") ? NULL : put_files_back(pull);

    if (result)
        service_log(LOG_WARNING, NULL, "The last turn was interrupted. %s", result);
}

/* Returns the malloc'd reason for the report. */
static char *roll_back(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    const char *result = TURN_DEFECT("no-rollback") ? NULL : put_files_back(pull), *command = "";

    pull_schedule(pull, PULL_COMMAND, true);
    if (!result)
        return xstrdup(attempt->failure.message);
    service_log(LOG_ERR, NULL, "Revision %" PRIu64 " has failed: %s %s", attempt->update.revision,
                attempt->failure.message, result);
    if (is_ending(pull))
        command = " Pull was stopped, and runs the command at its next start.";
    else if (pull_run_command(pull) != 0)
        command = " The command has then failed again.";
    return xasprintf("%s %s%s", attempt->failure.message, result, command);
}

static void handle_failure(struct attempt *attempt, enum machine_state state) {
    struct pull *pull = attempt->pull;
    const struct job_outcome *outcome =
        state == MACHINE_REJECTED ? &attempt->update.prepared : &attempt->outcome;
    _cleanup_free_ char *reason = roll_back(attempt);
    struct rollout_report failed = attempt->trial;

    if (state == MACHINE_REJECTED)
        pull_report_update(&pull->report, &attempt->update, &attempt->failure);
    if (!attempt->is_announced) {
        pull_describe(pull, &pull->reporter.report, state, reason, outcome);
        try_again_later(pull, state == MACHINE_FAILED ? reason : NULL);
    } else if (state == MACHINE_REJECTED &&
               is_ending(pull)) { /* that was not the version's fault */
        pull_set_state(pull, MACHINE_WAITING);
        (void)turn_set_trial(&pull->turn, attempt->kind, NULL, &attempt->failure);
    } else {
        pull_describe(pull, &failed, state, reason, outcome);
        pull_set_state(pull, MACHINE_WAITING);
        turn_amend_trial(&pull->turn, attempt->kind, &attempt->trial, &failed);
        try_again_later(pull, reason); /* which finds the stop, if that has been written */
    }
}

/* ---- the turn ---- */

static void attempt_version(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    const struct rollout_report *report = &pull->reporter.report;
    enum machine_state state;

    attempt->kind = version_equal(report->held, report->wanted) ? TRIAL_LEASED : TRIAL_VERSION;
    attempt->trial = *report;
    attempt->trial.token = pull->turn.token;
    attempt->trial.leased = version_of_mirror(pull->mirror, LEASED_KEYS).id;
    pull_describe(pull, &attempt->trial, MACHINE_UPDATING, NULL, NULL);
    for (enum trial_kind kind = 0; kind < TRIAL_KIND_COUNT; kind++) {
        if (is_stopped_by(attempt, kind)) {
            wait_for_end_of_stop(pull, &pull->turn.trials[kind]);
            return;
        }
    }
    pull_report_problem(&pull->report, PULL_TURN, NULL);
    pull_report_status(&pull->report, NULL);
    state = install(attempt);
    pull->reporter.report.seen = attempt->update.revision;
    if (state != MACHINE_CURRENT) {
        handle_failure(attempt, state);
        return;
    }
    pull_note_installed(pull);
    pull_schedule(pull, PULL_TURN, false);
    turn_leave(&pull->turn);
}

static void use_turn(struct pull *pull) {
    struct attempt attempt = {.pull = pull};
    const struct raftkv_failure *unreadable;

    if (turn_begin(&pull->turn, &attempt.failure) != 0) {
        try_again_later(pull, attempt.failure.message);
        return;
    }
    /* The mirror may lag, and a version that has been undone must not be installed. */
    unreadable = pull_read_keys(pull);
    if (unreadable) {
        try_again_later(pull, unreadable->message);
    } else if (pull_begin_update(pull, &attempt.update, &attempt.failure) != 0) {
        pull_end_update(pull, &attempt.update, &attempt.failure);
        turn_leave(&pull->turn);
    } else {
        attempt_version(&attempt);
    }
}

void pull_request_turn(struct pull *pull) {
    struct failure failure = {0};
    struct pull_update update;

    if (TURN_DEFECT("no-turn")) {
        pull_update_directory(pull);
        pull_set_state(pull, pull->target.command_due ? MACHINE_UPDATING : MACHINE_CURRENT);
    } else if (pull_begin_update(pull, &update, &failure) != 0) {
        pull_end_update(pull, &update, &failure);
    } else {
        pull->due[PULL_TURN] = pull->retry_ms[PULL_TURN] = 0;
    }
}

uint64_t pull_turn_due_time(const struct pull *pull) {
    if (pull->turn.lock)
        return turn_is_due(&pull->turn) ? 0 : LOOP_NEVER;
    if (!pull->reporter.session || pull->reporter.obstacle)
        return LOOP_NEVER;
    return pull->turn.trials_have_changed ? 0 : pull->due[PULL_TURN];
}

void pull_advance_turn(struct pull *pull) {
    pull->due[PULL_TURN] = LOOP_NEVER;
    if (pull->turn.lock)
        use_turn(pull);
    else
        turn_join_queue(&pull->turn);
}

const char *pull_turn_activity(const struct pull *pull) {
    if (pull->turn.lock)
        return raftkv_lock_is_contended(pull->turn.lock) ? "Waiting for its turn." : NULL;
    return pull->due[PULL_TURN] != LOOP_NEVER ? pull->reporter.obstacle : NULL;
}
