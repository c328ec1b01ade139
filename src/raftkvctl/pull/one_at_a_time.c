/*
 * With --one-at-a-time, a machine installs new files only during its turn, that is, while it holds
 * the rollout's lock. A bad version must stop at the first machine, even if it takes that machine
 * off the network. A turn therefore has these steps:
 *
 * 1. The machine gets the lock, and reads the rollout's records and the newest keys.
 * 2. If the version is not yet known to work (rollout_needs_trial()), the machine writes a trial
 *    key, which says that it is trying the version. Until that key is deleted, no other machine
 *    tries the version. A machine ends its turn here if it finds such a key, or if another machine
 *    must go first.
 * 3. The machine runs --prepare=, swaps the new directory into place, and runs the user's command.
 * 4. It opens a new connection to the cluster, which shows that the files have not cut it off.
 * 5. It deletes its trial key, on condition that it still holds the lock.
 *
 * After a failure, the machine puts its previous files back. If it has written a trial key, it adds
 * the reason to that key. The rollout then stops, whatever has caused the failure. A machine
 * without a trial key reports the reason and tries again later.
 *
 * Only the machine that holds the rollout's lock records a version as completed. Normally, the last
 * machine to install the version does so before it releases the lock. But that machine may leave
 * too soon. So each machine also checks, right after it gets the lock, whether a completed version
 * is still to be recorded.
 *
 * Machines install a new version in the order in which they have queued for the lock, except for
 * the places of rollout/record.h, which apply until the version is completed. A machine that must
 * let another one go first leaves the queue, and joins it again later. A restarted pull keeps the
 * last place until its command has succeeded with the installed files.
 *
 * After a failure, a machine normally holds the rollout's lock until its rollback has finished.
 * Otherwise a bad change that does not stop the rollout, such as a faulty backend's key, could take
 * the next machine down before this one is back. But if the machine loses the lock, it may still be
 * rolling back when another machine starts to install the next push.
 *
 * If the command that pull runs after an update hangs, it delays the other machines by up to twice
 * --command-timeout=: once with the new files, and once after the rollback. Pull then considers its
 * machine's service down. From then on, it releases the rollout's lock before it runs the command,
 * unless it tries a version that is not yet completed.
 */
#include "raftkvctl/pull/one_at_a_time.h"

#include <inttypes.h>
#include <poll.h>

#include "base/address.h"
#include "cluster/saved_endpoints.h"
#include "library/internal.h"
#include "raftkvctl/pull/held_version.h"
#include "raftkvctl/pull/starting_services.h"
#include "raftkvctl/transport/machine.h"

enum { OTHER_MEMBERS_PROBE_MS = 3000 };
enum { PROBE_ROUND_TRIPS = 4 }; /* TCP, TLS, the test of the node, and the request */

struct attempt {
    struct pull *pull;
    struct pull_update update;
    bool is_trial; /* the version is not yet known to work, so it needs a trial key */
    struct rollout_report trial;
    bool is_announced;          /* the trial key has been written */
    struct job_outcome outcome; /* the command's exit status and output */
    char *other_members; /* the result of find_other_members() before the files were exchanged */
    struct failure failure;
};

static bool is_ending(const struct pull *pull) {
    return poll(&(struct pollfd){.fd = pull->signals, .events = POLLIN}, 1, 0) > 0;
}

/* Releases the rollout's lock, and schedules another attempt. Reports `problem` unless it is
 * NULL. */
static void try_again_later(struct pull *pull, const char *problem) {
    turn_leave(&pull->turn);
    pull_report_problem(&pull->report, PULL_TURN, problem);
    pull_schedule(pull, PULL_TURN, true);
}

/* ---- stops ---- */

/* Whether the trial key `trial` wrongly says that this machine is still trying a version. That
 * happens if the machine has succeeded, and a restore of the cluster has brought the key back. */
static bool is_void(const struct pull *pull, const struct rollout_report *trial) {
    const struct rollout_report *own = &pull->reporter.report;

    return version_equal(trial->id, own->id) && trial->state == MACHINE_UPDATING &&
           trial->token <= own->revision && !pull->keeps_failed_files;
}

/* If a machine has tried the current version and failed, which stops the rollout, returns the
 * report in its trial key. Otherwise returns NULL. */
static const struct rollout_report *find_stop(const struct pull *pull) {
    const struct rollout *records = &pull->turn.records;
    const struct rollout_report *trial = &records->trial.report;

    if (!version_equal(trial->wanted, pull->version.id))
        return NULL;
    return rollout_needs_trial(records, trial) ? trial : NULL;
}

/* Adds the inferred modes to a stop that a pull of 0.13.0 has recorded. Otherwise a put that
 * repeats a value would look like a change of modes, and end the stop. A trial without a result is
 * left alone, because its machine may still add one. */
static void record_modes_of_stop(struct rollout_turn *turn) {
    const struct rollout_entry *trial = &turn->records.trial;
    struct failure ignored;

    if (trial->lacks_modes && trial->report.state != MACHINE_UPDATING)
        (void)turn_set_trial(turn, &trial->report, &ignored);
}

/* Checks whether this machine must wait before it tries a new version: the version has already
 * failed on a machine, or another machine must go first. If so, releases the rollout's lock and
 * returns true. */
static bool wait_for_others(struct pull *pull) {
    const struct rollout_report *stop = find_stop(pull);
    const struct rollout_report *earlier =
        rollout_find_earlier(&pull->turn.records, &pull->reporter.report);
    _cleanup_free_ char *problem = NULL;

    if (stop)
        problem = xasprintf("The rollout of version %s has stopped at %s: %s",
                            version_name(stop->wanted).text, stop->host, report_reason(stop));
    else if (!earlier)
        return false;
    else
        problem =
            xasprintf("Version %s goes to %s first, because %s has failed.",
                      version_name(pull->version.id).text, earlier->host,
                      earlier->place == PLACE_FIRST ? "its rollback" : "this machine's last turn");
    if (stop)
        record_modes_of_stop(&pull->turn);
    pull_report_problem(&pull->report, PULL_TURN, problem);
    pull_set_state(pull, MACHINE_WAITING);
    /* If this machine waits for another one to go first, schedule a retry besides starting the
     * watch. The wait may end through a change in that machine's report, but the watch notices only
     * deleted keys. */
    pull_schedule(pull, PULL_TURN, !stop);
    turn_leave(&pull->turn);
    turn_watch_records(&pull->turn);
    return true;
}

/* ---- new connections ---- */

static char *list_endpoints(const struct pull *pull) {
    char *endpoints = pull->endpoints ? xstrdup(pull->endpoints)
                                      : transport_tcp_endpoints(pull->invocation->transport);

    endpoint_list_merge(&endpoints, client_known_members(pull->client));
    return endpoints;
}

static int probe(struct pull *pull, const char *endpoints, uint32_t timeout_ms,
                 struct failure *failure) {
    const struct raftkv_session *session = pull->reporter.session;
    struct raftkv_client *fresh;
    int r = login_new_client(&pull->invocation->route->login, endpoints, &fresh, failure);

    if (session)
        timeout_ms += PROBE_ROUND_TRIPS * (uint32_t)session_round_trip(session);
    return r != 0 ? r : turn_probe(&pull->turn, fresh, timeout_ms, failure);
}

/* Chooses the endpoints with which connect_again() tests the network on a machine that runs a
 * cluster member. The local member would answer even if the machine were cut off, so this function
 * returns the malloc'd endpoints of the other members. Returns NULL if no member runs here, or if
 * none of the others answers. */
static char *find_other_members(struct pull *pull) {
    _cleanup_free_ char *endpoints = list_endpoints(pull), *others = NULL;
    char address[ADDRESS_MAX + 1];
    struct failure ignored = {0};
    bool is_member = false;

    for (const char *rest = endpoints; address_list_next(&rest, address);) {
        if (machine_lacks_address(address))
            endpoint_list_add(&others, address);
        else
            is_member = true;
    }
    if (!is_member || !others || probe(pull, others, OTHER_MEMBERS_PROBE_MS, &ignored) != 0)
        return NULL;
    return TAKE(others);
}

/* Checks that the new files have not cut this machine off from the cluster. That takes a new
 * connection, because most firewalls keep established ones open. */
static int connect_again(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    _cleanup_free_ char *endpoints = list_endpoints(pull);

    return probe(pull, attempt->other_members ?: endpoints, pull->reporter.ttl_ms,
                 &attempt->failure);
}

/* ---- the update ---- */

/* Runs before --prepare=. If the version is not yet known to work, writes the trial key, which
 * stops the rollout unless this machine succeeds.
 *
 * It first checks that the directory contains only files that pull has written. Any other file
 * would make every version fail here, and such a local problem must not stop the rollout. */
static int before_prepare(void *data, struct failure *failure) {
    _cleanup_(tree_listing_deinit) struct tree_listing files = {0};
    struct attempt *attempt = data;
    struct pull *pull = attempt->pull;
    int r = attempt->is_trial ? pull_target_examine(&pull->target, &files, failure) : 0;

    if (r != 0)
        return r;
    if (attempt->is_trial || pull->reporter.report.state == MACHINE_WAITING)
        pull_set_state(pull, MACHINE_UPDATING);
    if (!attempt->is_trial)
        return 0;
    r = turn_set_trial(&pull->turn, &attempt->trial, failure);
    attempt->is_announced = r == 0;
    return r;
}

static int before_switch(void *data, const struct tree_listing *old_files,
                         struct failure *failure) {
    struct attempt *attempt = data;
    struct pull *pull = attempt->pull;
    int r;

    if (attempt->is_trial)
        attempt->other_members = find_other_members(pull);
    r = turn_verify(&pull->turn, failure); /* the lock may have been lost during --prepare= */
    if (r != 0)
        return r;
    if (attempt->is_trial)
        trial_mark_set(&pull->target, true);
    return pull_target_keep_previous(&pull->target, old_files, failure);
}

/* After a successful update, deletes the trial key, unless it records a failure of the current
 * version. Failures of earlier versions are thus forgotten, and such a version gets a new attempt
 * if it is pushed again. */
static int delete_trial(struct attempt *attempt) {
    struct rollout_turn *turn = &attempt->pull->turn;
    int r = 0;

    if (attempt->is_announced || (turn->records.trial.key && !find_stop(attempt->pull)))
        r = turn_set_trial(turn, NULL, &attempt->failure);
    return r;
}

/* Installs the new files, runs the user's command, and checks that the cluster is still reachable.
 * Returns the machine's new state, which is MACHINE_CURRENT after a success. */
static enum machine_state install(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    struct pull_target *target = &pull->target;
    bool is_down = target->command_due && pull->reporter.report.place != PLACE_NORMAL;
    bool runs_command;

    attempt->update.guard = (struct update_guard){before_prepare, before_switch, attempt};
    attempt->update.may_be_undone = true;
    if (pull_update_run(&attempt->update, &attempt->failure) != 0)
        return MACHINE_REJECTED;
    pull_report_update(&pull->report, &attempt->update, NULL);
    runs_command = target->command_due;
    /* The rollout's lock keeps two machines from taking their services down at once. If this
     * machine's service is down already, release the lock now, so that a hanging command does not
     * delay the others. A version that is not yet known to work still needs the lock. */
    if (is_down && !attempt->is_trial)
        turn_leave(&pull->turn);
    if (runs_command && pull_try_command(pull, &attempt->outcome, &attempt->failure) != 0)
        return MACHINE_FAILED;
    if (runs_command && connect_again(attempt) != 0)
        return MACHINE_FAILED;
    if (pull->version.key_count > 0 &&
        key_files_note_pushed(attempt->update.keys, &attempt->failure) != 0)
        return MACHINE_FAILED;
    if (delete_trial(attempt) != 0)
        return MACHINE_FAILED;
    if (runs_command && pull_finish_command(pull, &attempt->failure) != 0)
        return MACHINE_FAILED;
    return MACHINE_CURRENT;
}

/* ---- failures ---- */

/* Rolls the directory back to its previous files. Returns a sentence for the user about the result,
 * or NULL if there was nothing to roll back. */
static const char *put_files_back(struct pull *pull) {
    struct failure failure = {0};
    int r = pull_target_restore_previous(&pull->target, &failure);

    if (r == ERROR_NOT_FOUND)
        return NULL;
    if (r != 0) {
        pull_report_problem(&pull->report, PULL_UPDATE, failure.message);
        pull->reporter.report.held = (struct version_id){0};
        pull->keeps_failed_files = true;
        return "The previous files cannot be put back; see the machine's journal.";
    }
    return pull->target.revision > 0 ? "The previous files are back."
                                     : "The directory is empty again.";
}

void pull_undo_interrupted_turn(struct pull *pull) {
    const char *result = put_files_back(pull);

    if (result)
        service_log(LOG_WARNING, NULL, "The last turn was interrupted. %s", result);
    /* This machine is unhealthy if the user's command has not succeeded with the installed files.
     * If a new version has broken it, it goes first in the next rollout, because another bad
     * version does the least harm here. Otherwise it has a local problem, and goes last, because it
     * might fail with a good version too. */
    if (pull->target.command_due)
        pull->reporter.report.place = trial_mark_exists(&pull->target) ? PLACE_FIRST : PLACE_LAST;
}

/* After a failed update, puts the previous files back, and runs the user's command with them.
 * Returns a malloc'd description of the failure and of the rollback's result. */
static char *roll_back(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    const char *result = put_files_back(pull), *command = "";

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
    struct rollout_report *report = &pull->reporter.report, failed = attempt->trial;
    bool stops = attempt->is_announced;

    if (state == MACHINE_REJECTED)
        pull_report_update(&pull->report, &attempt->update, &attempt->failure);
    if (stops) {
        pull_describe(pull, &failed, state, reason, outcome);
        /* The details of the failure go into the trial key, which stops the rollout. This machine's
         * own report only says "waiting", like those of the other blocked machines. */
        pull_set_state(pull, MACHINE_WAITING);
        if (state == MACHINE_FAILED && (pull->target.command_due || pull->keeps_failed_files))
            report->place = PLACE_FIRST;
    } else {
        pull_describe(pull, report, state, reason, outcome);
        if (report->place != PLACE_FIRST)
            report->place = PLACE_LAST;
    }
    /* Publish this machine's report before releasing the rollout's lock. The next holder of the
     * lock needs the report's `place` to decide which machine tries a version first. */
    reporter_flush(&pull->reporter);
    if (stops)
        turn_amend_trial(&pull->turn, &attempt->trial, &failed);
    try_again_later(pull, stops || state == MACHINE_FAILED ? reason : NULL);
}

/* ---- the turn ---- */

static void handle_success(struct pull *pull) {
    struct failure ignored;

    pull->keeps_failed_files = false;
    pull->reporter.report.place = PLACE_NORMAL;
    pull_note_installed(pull);
    /* install() releases the rollout's lock early if the service was already down. In that case,
     * queue for the lock again at once: the rollout's records may still need an update, which only
     * the lock's holder may write. */
    if (!pull->turn.lock) {
        pull->due[PULL_TURN] = pull->retry_ms[PULL_TURN] = 0;
        return;
    }
    /* If this machine was the last to install the version, turn_read_records() records the rollout
     * as completed. An error can be ignored, because the next holder of the lock makes the same
     * check. */
    if (!version_equal(pull->turn.records.completed.report.held, pull->version.id))
        (void)turn_read_records(&pull->turn, &pull->version, &ignored);
    pull_schedule(pull, PULL_TURN, false);
    turn_leave(&pull->turn);
}

static void attempt_version(struct attempt *attempt) {
    struct pull *pull = attempt->pull;
    struct rollout_report *report = &pull->reporter.report;
    enum machine_state state;

    attempt->is_trial = rollout_needs_trial(&pull->turn.records, report);
    if (attempt->is_trial && wait_for_others(pull))
        return;
    attempt->trial = *report;
    attempt->trial.token = pull->turn.token;
    pull_describe(pull, &attempt->trial, MACHINE_UPDATING, NULL, NULL);
    pull_report_problem(&pull->report, PULL_TURN, NULL);
    pull_report_status(&pull->report, NULL);
    state = install(attempt);
    free(TAKE(attempt->other_members));
    report->seen = attempt->update.revision;
    if (state == MACHINE_CURRENT)
        handle_success(pull);
    else
        handle_failure(attempt, state);
}

static int read_records(struct pull *pull, struct failure *failure) {
    struct rollout_turn *turn = &pull->turn;
    int r = turn_read_records(turn, &pull->version, failure);

    if (r != 0 || !is_void(pull, &turn->records.trial.report))
        return r;
    r = turn_set_trial(turn, NULL, failure);
    return r != 0 ? r : turn_read_records(turn, &pull->version, failure);
}

/* Whether the records must be read again, because the keys have just changed to a new version. To
 * decide which machine tries it first, pull needs the machines' reports, which read_records() skips
 * for a completed version. And modes that were inferred from the earlier version may be wrong. */
static bool has_outdated_records(const struct pull *pull) {
    const struct rollout *records = &pull->turn.records;

    return !version_equal(records->version.id, pull->version.id) &&
           (version_equal(records->version.id, records->completed.report.held) ||
            version_has_contents(records->version.id, pull->version.id));
}

static void use_turn(struct pull *pull) {
    struct attempt attempt = {.pull = pull};
    struct rollout *records = &pull->turn.records;
    const struct raftkv_failure *unreadable;
    int status;

    /* During a shutdown, the user's command would fail or be interrupted. That would stop the
     * rollout of a good version. */
    if (system_is_shutting_down()) {
        try_again_later(pull, "The machine is shutting down, and takes no turn.");
        return;
    }
    /* Read the rollout's records first, and the keys to install last. Any request to the cluster
     * also processes watch events, which could change pull's copy of the keys while it is in
     * use. */
    if (read_records(pull, &attempt.failure) != 0) {
        try_again_later(pull, attempt.failure.message);
        return;
    }
    /* Read the keys afresh. Pull's copy may lag behind the cluster, and so may still hold a version
     * that has been reverted. */
    unreadable = pull_read_keys(pull);
    if (unreadable) {
        try_again_later(pull, unreadable->message);
        return;
    }
    status = pull_begin_update(pull, &attempt.update, &attempt.failure);
    if (status == EXIT_STATUS_LOCAL) {
        try_again_later(pull, attempt.failure.message);
    } else if (status != 0) {
        pull_end_update(pull, &attempt.update, &attempt.failure);
        turn_leave(&pull->turn);
    } else if (!has_outdated_records(pull)) {
        records->version = pull->version;
        rollout_infer_modes(records);
        attempt_version(&attempt);
    } /* Otherwise the lock is still held, so the main loop calls this function again. */
}

void pull_request_turn(struct pull *pull) {
    struct failure failure = {0};
    struct pull_update update;
    const int status = pull_begin_update(pull, &update, &failure);

    /* If only the modes could not be read, the turn tries that again. */
    if (status != 0 && status != EXIT_STATUS_LOCAL)
        pull_end_update(pull, &update, &failure);
    else
        pull->due[PULL_TURN] = pull->retry_ms[PULL_TURN] = 0;
}

uint64_t pull_turn_due_time(const struct pull *pull) {
    if (pull->turn.lock)
        return turn_is_due(&pull->turn) ? 0 : LOOP_NEVER;
    if (!pull->reporter.session || pull->reporter.obstacle)
        return LOOP_NEVER;
    /* Take the rollout's lock once in each new session, to clean up. The old session may have ended
     * because the cluster was restored from a backup. That can bring back an old trial key of this
     * machine, which would stop the rollout. */
    if (pull->turn.session_count > 0 && pull->turn.session_count != pull->reporter.session_count)
        return 0;
    return pull->turn.may_continue ? 0 : pull->due[PULL_TURN];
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
