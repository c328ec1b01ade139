/* Writes the planned changes of a push or revert in batches. Each key is written only if it has not
 * changed since the plan was made. */
#include "raftkvctl/bulk/plan_run.h"

#include <inttypes.h>
#include <unistd.h>

#include "raftkvctl/bulk/interruption.h"
#include "raftkvctl/bulk/markers.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/compare/unfinished.h"
#include "raftkvctl/input/confirmation.h"

struct plan_writer {
    struct invocation *invocation;
    struct write_plan *plan;
    const struct plan_options *options;
    struct batch *batch;
    struct markers markers;
    struct output_changes changes;
    struct revert_result result;
    uint64_t steps_done;
};

/* ---- before the first write ---- */

int plan_check_terminal(struct invocation *invocation) {
    const struct arguments *arguments = invocation->arguments;

    if (arguments->yes || arguments->dry_run || isatty(STDIN_FILENO) == 1)
        return 0;
    return fail_usage(
        invocation,
        "%s asks for confirmation, but standard input is not a terminal. Use --dry-run "
        "to see what it would do, and --yes to do it.",
        arguments->command->name);
}

static int show_plan(struct plan_writer *writer) {
    for (uint64_t i = 0; i < writer->plan->steps; i++) {
        struct plan_step step;
        int status = write_plan_next(writer->plan, &step);

        if (status != 0)
            return status;
        output_action(&writer->changes, step.action, step.item.key);
    }
    output_dry_run_end(&writer->changes, &writer->plan->counts);
    fflush(writer->invocation->output.file);
    return 0;
}

static bool is_confirmed(const struct write_plan *plan, const char *heading) {
    struct output_changes examples = {.output = &(struct output){.file = stderr},
                                      .foreign = plan->foreign,
                                      .keeps_leased = plan->keeps_leased,
                                      .pushes = plan->pushes};
    _cleanup_free_ char *counts = action_counts_describe(&plan->counts);

    progress_end();
    for (uint64_t i = 0; i < plan->steps && i < PLAN_EXAMPLES_MAX; i++)
        output_action(&examples, plan->examples[i].action, buffer_bytes(&plan->examples[i].key));
    if (plan->steps > PLAN_EXAMPLES_MAX)
        fprintf(stderr, "... and %" PRIu64 " more, which --dry-run lists.\n",
                plan->steps - PLAN_EXAMPLES_MAX);
    fprintf(stderr, "%s: %s, in %s.\n", heading, counts,
            batch_holds(plan->writes, plan->writes_size) ? "one transaction"
                                                         : "several transactions");
    return confirmation_ask(stderr);
}

/* ---- writing ---- */

static void note_progress(const struct plan_writer *writer, bool may_have_written) {
    uint64_t revision = writer->result.undo_revision;
    _cleanup_free_ char *undo = NULL;

    if (revision == 0 && !may_have_written) {
        interruption_set("raftkvctl: No key was written.\n");
        return;
    }
    revision = writer->plan->undo_revision ?: revision ?: writer->plan->preview_revision;
    undo = revert_undo_describe(writer->result.selection, revision);
    interruption_set(
        "raftkvctl: At least %" PRIu64 " of %" PRIu64 " keys are done.%s\nTo finish: %s\n%s",
        writer->steps_done, writer->plan->steps,
        writer->markers.top ? " Pulls keep their files until it is finished or undone." : "",
        writer->options->finish, undo);
}

static void finish_step(struct plan_writer *writer, enum key_action action, struct bytes key) {
    if (action == ACTION_SKIP_LEASE || action == ACTION_SKIP_CHANGED)
        output_action(&writer->changes, action, key);
    writer->result.done.of[action]++;
    writer->steps_done++;
}

static bool has_outcome(const struct batch *batch, enum batch_outcome outcome) {
    for (size_t i = 0; i < batch->count; i++)
        if (batch->items[i].outcome == outcome)
            return true;
    return false;
}

static int write_batch(struct plan_writer *writer) {
    struct revert_result *result = &writer->result;
    struct batch *batch = writer->batch;
    bool is_first = result->undo_revision == 0;
    int status;

    note_progress(writer, true);
    status =
        writer->options->write ? writer->options->write(batch, writer->plan) : batch_write(batch);
    if (is_first && status == 0 && has_outcome(batch, BATCH_WRITTEN))
        result->undo_revision = batch->revision - 1;
    /* Check whether the conflicting keys already have the wanted values. If the batch was sent
     * twice without a session, the conflict may come from the writes of its own first attempt. */
    if (status == 0 && has_outcome(batch, BATCH_CONFLICT)) {
        status = batch_compare(batch);
        batch->outcome_unknown = status != 0;
    }
    if (is_first && (batch->outcome_unknown || batch->writes.was_repeated))
        result->undo_revision = writer->plan->preview_revision;
    for (size_t i = 0; status == 0 && i < batch->count; i++) {
        const struct batch_item *item = &batch->items[i];
        enum key_action action = write_plan_action_of(writer->plan, item);

        if (item->outcome == BATCH_NO_SPACE) {
            status = write_plan_postpone(writer->plan, item);
            continue;
        }
        if (item->outcome == BATCH_LEASE_GONE)
            action = ACTION_SKIP_LEASE;
        else if (item->outcome == BATCH_CONFLICT && item->state != BATCH_SAME)
            action = ACTION_SKIP_CHANGED;
        else if (item->outcome == BATCH_CONFLICT && is_first)
            result->undo_revision = writer->plan->preview_revision;
        finish_step(writer, action, item->key);
    }
    if (status == 0 && writer->plan->pushes && result->done.of[ACTION_SKIP_CHANGED] > 0)
        status = fail_code(writer->invocation, ERROR_COMPARE_FAILED,
                           "Another client has written a key of this push.");
    batch_reset(batch);
    note_progress(writer, false);
    /* Print the list of skipped keys now, in case a signal ends the process. */
    fflush(writer->invocation->output.file);
    progress_count(writer->options->activity, writer->steps_done, writer->plan->steps, "keys");
    return status;
}

static int make_room(struct plan_writer *writer, const struct batch_item *next) {
    const struct batch *batch = writer->batch;
    int status;

    if (batch_can_take(batch, next))
        return 0;
    status = markers_split(&writer->markers, batch->items[batch->count - 1].key, next->key);
    return status != 0 ? status : write_batch(writer);
}

static bool is_left_to_markers(const struct plan_writer *writer, const struct batch_item *item) {
    return writer->markers.batch && item->deletes && unfinished_folder_size(item->key) > 0;
}

static int write_steps(struct plan_writer *writer, uint64_t count) {
    int status = 0;

    for (uint64_t i = 0; status == 0 && i < count; i++) {
        struct plan_step step;

        status = write_plan_next(writer->plan, &step);
        if (status == 0 &&
            (step.action == ACTION_SKIP_LEASE || is_left_to_markers(writer, &step.item))) {
            finish_step(writer, step.action, step.item.key);
            continue;
        }
        if (status == 0)
            status = make_room(writer, &step.item);
        if (status == 0)
            batch_append(writer->batch, &step.item);
    }
    return status != 0 ? status : write_batch(writer);
}

/* Writes all steps. A batch that is refused for lack of space is postponed to the end, because
 * later batches may free space. */
static int write_all(struct plan_writer *writer) {
    struct write_plan *plan = writer->plan;
    int status;

    writer->batch->tolerates_no_space =
        plan->counts.of[ACTION_OVERWRITE] + plan->counts.of[ACTION_DELETE] > 0;
    status = write_steps(writer, plan->steps);
    if (status != 0 || plan->postponed_steps == 0)
        return status;
    writer->batch->tolerates_no_space = false;
    write_plan_resume(plan);
    return write_steps(writer, plan->postponed_steps);
}

static int write_between_markers(struct plan_writer *writer) {
    struct revert_result *result = &writer->result;
    const struct batch *marking;
    int status;

    note_progress(writer, true);
    status = markers_begin(&writer->markers, writer->plan, writer->batch);
    marking = writer->markers.batch;
    if (marking && (status == 0 || marking->outcome_unknown))
        result->undo_revision = status == 0 && writer->markers.top ? marking->revision - 1
                                                                   : writer->plan->preview_revision;
    note_progress(writer, false);
    if (status == 0)
        status = write_all(writer);
    if (status == 0)
        status = markers_end(&writer->markers);
    if (status == 0 && writer->plan->pushes)
        result->to_revision =
            (marking ?: writer->batch)->revision ?: writer->plan->preview_revision;
    if (result->undo_revision > 0 && writer->plan->undo_revision > 0)
        result->undo_revision = writer->plan->undo_revision;
    return status;
}

static int carry_out(struct plan_writer *writer) {
    struct revert_result *result = &writer->result;
    _cleanup_free_ char *selection = selection_words(writer->invocation->arguments);
    int status;

    result->selection = selection;
    writer->batch = batch_new(writer->invocation, true);
    writer->batch->absent_since = writer->plan->preview_revision;
    note_progress(writer, false);
    interruption_catch_signals(writer->invocation->arguments->command->name);
    result->to_revision = writer->plan->to_revision;
    status = write_between_markers(writer);
    markers_deinit(&writer->markers);
    writer->batch = batch_free(writer->batch);

    result->preview_revision = writer->plan->preview_revision;
    result->finished = status == 0;
    writer->plan->to_revision = result->to_revision;
    writer->plan->undo_revision = result->undo_revision;
    output_revert_end(&writer->changes, result);
    if (status != 0)
        writer->invocation->failure.advice = xstrdup(interruption_text());
    else if (result->done.of[ACTION_SKIP_LEASE] + result->done.of[ACTION_SKIP_CHANGED] > 0)
        status = EXIT_STATUS_INCOMPLETE;
    return status;
}

int plan_run(struct write_plan *plan, int status, const struct plan_options *options) {
    struct invocation *invocation = plan->invocation;
    const struct arguments *arguments = invocation->arguments;
    struct plan_writer writer = {
        .invocation = invocation,
        .plan = plan,
        .options = options,
        .changes = {.output = &invocation->output,
                    .dry_run = arguments->dry_run,
                    .foreign = plan->foreign,
                    .keeps_leased = plan->keeps_leased,
                    .pushes = plan->pushes},
    };

    if (status == 0 && arguments->dry_run)
        return show_plan(&writer);
    if (status != 0 ||
        !(arguments->yes || plan->writes == 0 || is_confirmed(plan, options->heading))) {
        invocation->failure.advice = xstrdup("raftkvctl: No key was written.\n");
        return status ?: EXIT_STATUS_LOCAL;
    }
    return carry_out(&writer);
}
