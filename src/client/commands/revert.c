/*
 * revert: brings keys back to a point, with new writes. It makes a plan, asks, and then writes the
 * plan in batches. Each write requires that its key is still as the plan has found it.
 */
#include <inttypes.h>
#include <unistd.h>

#include "client/commands/interruption.h"
#include "client/commands/revert_plan.h"
#include "client/compare/selection.h"
#include "client/input/confirmation.h"
#include "client/output/text.h"

struct revert {
    struct invocation *invocation;
    struct revert_plan plan;
    struct batch *batch;
    struct output_changes changes;
    struct revert_result result;
    uint64_t steps_done;
};

/* ---- before the first write ---- */

static const char *wrong_arguments(const struct arguments *arguments) {
    const char *wrong = selection_check(arguments);

    if (wrong)
        return wrong;
    if (!arguments->given[OPTION_TO_POINT] && !arguments->source)
        return "revert requires --to=REVISION|TIME or --source=PATH.";
    if (!arguments->yes && !arguments->dry_run && isatty(STDIN_FILENO) != 1)
        return "revert asks for confirmation, but standard input is not a terminal. Use --dry-run "
               "to see what it would do, and --yes to do it.";
    return NULL;
}

static int show_plan(struct revert *revert) {
    for (uint64_t i = 0; i < revert->plan.steps; i++) {
        struct plan_step step;
        int status = revert_plan_next(&revert->plan, &step);

        if (status != 0)
            return status;
        output_action(&revert->changes, step.action, step.item.key);
    }
    output_dry_run_end(&revert->changes, &revert->plan.counts);
    fflush(revert->invocation->output.file);
    broken_locks_warn(&revert->plan.locks, revert->invocation->arguments);
    return 0;
}

static bool is_confirmed(const struct revert_plan *plan) {
    struct output_changes examples = {.output = &(struct output){.file = stderr},
                                      .foreign = plan->foreign};
    _cleanup_free_ char *counts = action_counts_describe(&plan->counts);

    progress_end();
    for (uint64_t i = 0; i < plan->steps && i < PLAN_EXAMPLES_MAX; i++)
        output_action(&examples, plan->examples[i].action, buffer_bytes(&plan->examples[i].key));
    if (plan->steps > PLAN_EXAMPLES_MAX)
        fprintf(stderr, "... and %" PRIu64 " more, which --dry-run lists.\n",
                plan->steps - PLAN_EXAMPLES_MAX);
    fprintf(stderr, "Back to revision %" PRIu64 ": %s, in %s.\n", plan->to_revision, counts,
            batch_holds(plan->writes, plan->writes_size) ? "one transaction"
                                                         : "several transactions");
    broken_locks_warn(&plan->locks, plan->invocation->arguments);
    return confirmation_ask(stderr);
}

/* ---- writing ---- */

/* A relative time or the end of an archive would be another revision later, so the command has the
 * number. */
static char *describe_command(const struct revert *revert) {
    const struct arguments *arguments = revert->invocation->arguments;
    const char *path = arguments->source;
    _cleanup_free_ char *source =
        path ? text_shell_word((const uint8_t *)path, strlen(path)) : NULL;
    char to[48] = "";

    if (revert->plan.has_points)
        snprintf(to, sizeof to, " --to=%" PRIu64, revert->plan.to_revision);
    return xasprintf("raftkvctl revert%s%s%s%s %s", source ? " --source=" : "", source ?: "", to,
                     arguments->only_deleted ? " --only-deleted" : "", revert->result.selection);
}

static void note_progress(const struct revert *revert, bool may_have_written) {
    uint64_t revision = revert->result.undo_revision;
    _cleanup_free_ char *finish = NULL, *undo = NULL;

    if (revision == 0 && !may_have_written) {
        interruption_set("raftkvctl: No key was written.\n");
        return;
    }
    finish = describe_command(revert);
    undo =
        revert_undo_describe(revert->result.selection, revision ?: revert->plan.preview_revision);
    interruption_set("raftkvctl: At least %" PRIu64 " of %" PRIu64
                     " keys are done.\nTo finish: %s\n%s",
                     revert->steps_done, revert->plan.steps, finish, undo);
}

static void finish_step(struct revert *revert, enum key_action action, struct bytes key) {
    if (action == ACTION_SKIP_LEASE || action == ACTION_SKIP_CHANGED)
        output_action(&revert->changes, action, key);
    revert->result.done.of[action]++;
    revert->steps_done++;
}

static bool has_outcome(const struct batch *batch, enum batch_outcome outcome) {
    for (size_t i = 0; i < batch->count; i++)
        if (batch->items[i].outcome == outcome)
            return true;
    return false;
}

static int write_batch(struct revert *revert) {
    struct revert_result *result = &revert->result;
    struct batch *batch = revert->batch;
    bool is_first = result->undo_revision == 0;
    int status;

    note_progress(revert, true);
    status = batch_write(batch);
    if (is_first && status == 0 && has_outcome(batch, BATCH_WRITTEN))
        result->undo_revision = batch->revision - 1;
    /* A transaction that is sent again without a session conflicts with its own first attempt. */
    if (status == 0 && has_outcome(batch, BATCH_CONFLICT)) {
        status = batch_compare(batch);
        batch->outcome_unknown = status != 0;
    }
    if (is_first && batch->outcome_unknown)
        result->undo_revision = revert->plan.preview_revision;
    for (size_t i = 0; status == 0 && i < batch->count; i++) {
        const struct batch_item *item = &batch->items[i];
        enum key_action action = revert_action_of(item);

        if (item->outcome == BATCH_NO_SPACE) {
            status = revert_plan_postpone(&revert->plan, item);
            continue;
        }
        if (item->outcome == BATCH_LEASE_GONE)
            action = ACTION_SKIP_LEASE;
        else if (item->outcome == BATCH_CONFLICT && item->state != BATCH_SAME)
            action = ACTION_SKIP_CHANGED;
        else if (item->outcome == BATCH_CONFLICT && is_first)
            result->undo_revision = revert->plan.preview_revision;
        finish_step(revert, action, item->key);
    }
    batch_reset(batch);
    note_progress(revert, false);
    fflush(revert->invocation->output.file); /* a signal would lose the skipped keys */
    progress_count("reverting", revert->steps_done, revert->plan.steps, "keys");
    return status;
}

static int write_steps(struct revert *revert, uint64_t count) {
    int status = 0;

    for (uint64_t i = 0; status == 0 && i < count; i++) {
        struct plan_step step;

        status = revert_plan_next(&revert->plan, &step);
        if (status == 0 && step.action == ACTION_SKIP_LEASE) {
            finish_step(revert, step.action, step.item.key);
            continue;
        }
        if (status == 0 && !batch_can_take(revert->batch, &step.item))
            status = write_batch(revert);
        if (status == 0)
            batch_append(revert->batch, &step.item);
    }
    return status != 0 ? status : write_batch(revert);
}

/* A batch for which there is no space waits until the end, since later ones may free some. */
static int write_plan(struct revert *revert) {
    struct revert_plan *plan = &revert->plan;
    int status;

    revert->batch->tolerates_no_space = plan->counts.of[ACTION_RESTORE] < plan->writes;
    status = write_steps(revert, plan->steps);
    if (status != 0 || plan->postponed_steps == 0)
        return status;
    revert->batch->tolerates_no_space = false;
    revert_plan_resume(plan);
    return write_steps(revert, plan->postponed_steps);
}

static int carry_out(struct revert *revert) {
    struct revert_result *result = &revert->result;
    _cleanup_free_ char *selection = selection_words(revert->invocation->arguments);
    int status;

    result->selection = selection;
    revert->batch = batch_new(revert->invocation, true);
    revert->batch->absent_since = revert->plan.preview_revision;
    note_progress(revert, false);
    interruption_catch_signals("revert");
    status = write_plan(revert);
    revert->batch = batch_free(revert->batch);

    result->to_revision = revert->plan.to_revision;
    result->preview_revision = revert->plan.preview_revision;
    result->finished = status == 0;
    output_revert_end(&revert->changes, result);
    if (status != 0)
        revert->invocation->failure.advice = xstrdup(interruption_text());
    else if (result->done.of[ACTION_SKIP_LEASE] + result->done.of[ACTION_SKIP_CHANGED] > 0)
        status = EXIT_STATUS_INCOMPLETE;
    return status;
}

int run_revert(struct invocation *invocation, const struct arguments *arguments) {
    struct revert revert = {
        .invocation = invocation,
        .changes = {.output = &invocation->output, .dry_run = arguments->dry_run},
    };
    const char *wrong = wrong_arguments(arguments);
    int status;

    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    status = revert_plan_make(&revert.plan, invocation);
    revert.changes.foreign = revert.plan.foreign;
    if (status == 0 && arguments->dry_run) {
        status = show_plan(&revert);
    } else if (status == 0 &&
               (arguments->yes || revert.plan.writes == 0 || is_confirmed(&revert.plan))) {
        if (arguments->yes)
            broken_locks_warn(&revert.plan.locks, arguments);
        status = carry_out(&revert);
    } else {
        invocation->failure.advice = xstrdup("raftkvctl: No key was written.\n");
        status = status ?: EXIT_STATUS_LOCAL;
    }
    revert_plan_deinit(&revert.plan);
    return status;
}
