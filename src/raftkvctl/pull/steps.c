#include "raftkvctl/pull/steps.h"

#include <sys/param.h>

#include "base/check.h"
#include "base/escape.h"
#include "library/internal.h"
#include "raftkvctl/pull/held_version.h"

/* Keys often change in bursts. Pull updates the directory once no key has changed for
 * BURST_PAUSE_MS, but at most BURST_MAX_MS after the first change. */
enum { BURST_PAUSE_MS = 100, BURST_MAX_MS = 2000 };

void pull_schedule(struct pull *pull, enum pull_step step, bool has_failed) {
    pull->retry_ms[step] = has_failed ? job_retry_delay(pull->retry_ms[step]) : 0;
    pull->due[step] = has_failed ? loop_now() + pull->retry_ms[step] : LOOP_NEVER;
}

/* If the same failure happens again, the report stays unchanged, even if the hook's output differs,
 * for example in a timestamp. Otherwise a failing machine would write a new report at each
 * retry. */
void pull_describe(const struct pull *pull, struct rollout_report *report, enum machine_state state,
                   const char *reason, const struct job_outcome *outcome) {
    size_t size =
        outcome && outcome->wait_status != 0 ? MIN(outcome->output_size, REPORT_OUTPUT_MAX) : 0;
    _cleanup_free_ char *output = NULL;
    char line[sizeof report->reason] = "";

    escape_line(line, sizeof line, reason ?: "");
    if (state == report->state && strcmp(line, report->reason) == 0)
        return;
    if (size > 0) {
        const uint8_t *end = (const uint8_t *)outcome->output + outcome->output_size;

        output = version_encrypt(&pull->version, (struct bytes){end - size, size});
    }
    report->state = state;
    memcpy(report->reason, line, sizeof line);
    snprintf(report->output, sizeof report->output, "%s", output ?: "");
}

/* ---- the keys ---- */

static void take_change(void *data, const struct raftkv_item *before,
                        const struct raftkv_item *after) {
    struct pull *pull = data;
    uint64_t now = loop_now();

    /* To change only a mode, push writes the file's key again with the same value. */
    if ((before && before->lease == 0) || (after && after->lease == 0))
        pull->modes.is_current = false;
    else if (before && after && keys_compare(before->value, after->value) == 0)
        return;
    pull->revision = 0;
    pull->burst_end = MIN(pull->burst_end, now + BURST_MAX_MS);
    pull->due[PULL_UPDATE] = MIN(pull->burst_end, now + BURST_PAUSE_MS);
    pull->retry_ms[PULL_UPDATE] = 0;
}

static bool starts_stale(const struct pull *pull) {
    return pull->invocation->arguments->stale && !pull->has_read;
}

static void take_revision(void *data, uint64_t revision) {
    struct pull *pull = data;
    bool is_stale = starts_stale(pull);

    pull->has_read = true;
    if (is_stale && revision < pull->target.revision) {
        pull->is_outdated = true;
        pull->due[PULL_READ] = 0;
    }
    if (pull->revision == 0 && !pull->is_outdated)
        pull->revision = revision;
}

void pull_start_mirror(struct pull *pull) {
    const struct mirror_options options = {
        .limit_ms = pull->invocation->arguments->timeout_ms,
        .starts_stale = starts_stale(pull),
        .exact = take_revision,
    };

    raftkv_mirror_free(pull->mirror);
    pull->is_outdated = pull->modes.is_current = false;
    pull->revision = 0;
    pull->mirror =
        mirror_new(pull->client, raftkv_prefix(pull->prefix), options, take_change, pull);
    pull->due[PULL_READ] = LOOP_NEVER;
}

void pull_resume_mirror(struct pull *pull) {
    if (pull->mirror)
        mirror_set_paused(pull->mirror, false);
}

static bool has_result(const void *data) {
    const struct pull *pull = data;

    return pull->revision > 0 || pull->is_outdated || raftkv_mirror_failure(pull->mirror);
}

const struct raftkv_failure *pull_read_keys(struct pull *pull) {
    pull_start_mirror(pull);
    if (client_wait_until(pull->client, has_result, pull, -1) != 0)
        return raftkv_client_failure(pull->client);
    return raftkv_mirror_failure(pull->mirror);
}

/* ---- the update ---- */

int pull_begin_update(struct pull *pull, struct pull_update *ret, struct failure *failure) {
    struct rollout_report *report = &pull->reporter.report;

    check(pull->mirror && pull->revision > 0); /* the mirror is not in the middle of a change */
    *ret = (struct pull_update){.target = &pull->target,
                                .hooks = &pull->hooks,
                                .keys = {pull->mirror, pull->prefix, pull->target.work_path},
                                .revision = pull->revision};
    pull->burst_end = pull->due[PULL_UPDATE] = LOOP_NEVER;
    if (!pull->modes.is_current)
        mirror_set_paused(pull->mirror, true);
    if (pushed_modes_read(&pull->modes, pull->client, pull->prefix, ret->revision, failure) != 0)
        return EXIT_STATUS_LOCAL;
    ret->modes = &pull->modes.table;
    pull->version = version_of_mirror(pull->mirror, ret->modes);
    version_infer_modes(&report->held, report->revision, &pull->version);
    if (!version_equal(report->wanted, pull->version.id) || report->state == MACHINE_DENIED) {
        report->wanted = pull->version.id;
        report->seen = ret->revision;
        pull_set_state(pull, pull->invocation->arguments->one_at_a_time ? MACHINE_WAITING
                                                                        : MACHINE_UPDATING);
    }
    route_export_members(pull->client);
    return key_files_check(ret->keys, failure) != 0 ? error_exit_status(failure->code) : 0;
}

void pull_note_installed(struct pull *pull) {
    struct rollout_report *report = &pull->reporter.report;

    report->held = report->wanted;
    report->revision = pull->target.revision;
    if (pull->invocation->arguments->follow)
        held_version_save(&pull->target, report->held);
    if (!pull->target.command_due || pull->leaves_command)
        pull_set_state(pull, MACHINE_CURRENT);
    else if (report->state == MACHINE_REJECTED)
        pull_set_state(pull, MACHINE_UPDATING);
}

void pull_end_update(struct pull *pull, const struct pull_update *update,
                     const struct failure *failure) {
    struct rollout_report *report = &pull->reporter.report;

    pull_report_update(&pull->report, update, failure);
    if (update->modes) /* without them, the version at that revision is unknown */
        report->seen = update->revision;
    if (failure)
        pull_describe(pull, report, MACHINE_REJECTED, failure->message, &update->prepared);
    else
        pull_note_installed(pull);
}

int pull_update_directory(struct pull *pull) {
    struct failure failure = {0};
    struct pull_update update;
    int status = pull_begin_update(pull, &update, &failure);

    if (status == 0 && pull_update_run(&update, &failure) != 0)
        status = EXIT_STATUS_LOCAL;
    pull_end_update(pull, &update, status != 0 ? &failure : NULL);
    /* Retry the update only after a local failure, such as a full disk; invalid keys would just
     * fail again. If `burst_end` is set, leave the schedule alone: the keys have changed meanwhile,
     * which has already scheduled the next update. */
    if (pull->burst_end == LOOP_NEVER)
        pull_schedule(pull, PULL_UPDATE, status == EXIT_STATUS_LOCAL);
    if (update.changed || pull->retry_ms[PULL_COMMAND] == 0)
        pull->due[PULL_COMMAND] = pull->retry_ms[PULL_COMMAND] = 0;
    return status;
}

/* ---- the command ---- */

int pull_try_command(struct pull *pull, struct job_outcome *outcome, struct failure *failure) {
    /* Tell systemd that pull's unit is ready before running the user's command. The command may
     * wait for a service that is ordered after this unit, which would otherwise be a deadlock. */
    pull_report_status(&pull->report, pull->hooks.command ? "The command is running." : NULL);
    return pull_hooks_run_command(&pull->hooks, pull->target.revision, outcome, failure);
}

int pull_finish_command(struct pull *pull, struct failure *failure) {
    int r;

    pull_target_forget_previous(&pull->target);
    r = pull->leaves_command ? 0 : pull_target_note_command_done(&pull->target, failure);
    if (r != 0)
        return r;
    trial_mark_set(&pull->target, false);
    pull_report_problem(&pull->report, PULL_COMMAND, NULL);
    pull_schedule(pull, PULL_COMMAND, false);
    return 0;
}

/* Whether report->state describes the version that is in the directory, and not a newer version
 * that the machine has yet to install. */
static bool is_about_held_files(const struct rollout_report *report) {
    return version_equal(report->held, report->wanted) &&
           (report->state == MACHINE_UPDATING || report->state == MACHINE_CURRENT ||
            report->state == MACHINE_FAILED);
}

int pull_run_command(struct pull *pull) {
    struct rollout_report *report = &pull->reporter.report;
    struct job_outcome outcome = {0};
    struct failure failure = {0};
    int r = pull_try_command(pull, &outcome, &failure) ?: pull_finish_command(pull, &failure);

    pull_report_command(&pull->report, &outcome);
    if (r != 0) {
        pull_report_problem(&pull->report, PULL_COMMAND, failure.message);
        /* Retry the command only if a version is installed in the directory. */
        pull_schedule(pull, PULL_COMMAND, pull->target.revision > 0);
    }
    if (pull->invocation->arguments->one_at_a_time) {
        /* A broken machine tries new versions before the other machines (PLACE_FIRST). If the
         * user's command now succeeds with the rolled-back files, the machine returns to its normal
         * place. It is not reported as current, because it has yet to install the new version. */
        if (r == 0 && report->place == PLACE_FIRST && !pull->keeps_failed_files)
            report->place = PLACE_NORMAL;
        if (r == 0 && pull->due[PULL_TURN] != LOOP_NEVER)
            pull->due[PULL_TURN] = 0;
    } else if (is_about_held_files(report)) {
        if (r != 0)
            pull_describe(pull, report, MACHINE_FAILED, failure.message, &outcome);
        else
            pull_set_state(pull, MACHINE_CURRENT);
    }
    return r != 0 ? EXIT_STATUS_LOCAL : 0;
}
