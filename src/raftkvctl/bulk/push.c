/* push: makes the keys below a prefix equal to the files of a directory. Both push and revert plan
 * their writes with write_plan.h. They differ only in where the wanted values come from. */
#include <inttypes.h>

#include "base/shell.h"
#include "raftkvctl/bulk/bulk.h"
#include "raftkvctl/bulk/directory_keys.h"
#include "raftkvctl/bulk/interruption.h"
#include "raftkvctl/bulk/plan_run.h"
#include "raftkvctl/bulk/push_atomic.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/rollout/rollout.h"

static char *describe_command(const struct arguments *arguments) {
    const struct arguments excluding = {.exclude = arguments->exclude};
    const char *path = arguments->positional[0], *prefix = arguments->positional[1];
    _cleanup_free_ char *options = selection_words(&excluding);
    _cleanup_free_ char *from = shell_word(path);
    _cleanup_free_ char *to = shell_word(prefix);
    _cleanup_free_ char *rest = xasprintf("%s%s%s%s %s", options, *options ? " " : "",
                                          *path == '-' || *prefix == '-' ? "-- " : "", from, to);

    return suggestion(arguments->dereference ? "push --dereference" : "push", rest);
}

static int finish_push(const struct write_plan *plan, int status, const char *prefix) {
    const struct push_revisions revisions = {
        .changed_after = plan->to_revision > plan->preview_revision ? plan->preview_revision : 0,
        .written = plan->to_revision,
        .undo = plan->undo_revision,
    };

    if (plan->invocation->arguments->dry_run || (status != 0 && status != EXIT_STATUS_INCOMPLETE))
        return status;
    interruption_set("raftkvctl: All keys are written, and the rollout continues.\n");
    return rollout_after_push(plan->invocation, prefix, revisions) ?: status;
}

static int push_keys(struct invocation *invocation, struct directory_keys *keys,
                     const char *finish) {
    _cleanup_(write_plan_deinit) struct write_plan plan = {0};
    _cleanup_free_ char *heading = xasprintf("Push to %s", keys->selection.prefix);
    struct plan_options options = {.heading = heading, .activity = "pushing", .finish = finish};
    int status = write_plan_make_push(&plan, invocation, keys);

    if (status == 0)
        status = exclusions_report(&keys->exclusions, invocation);
    if (status == 0 && plan.writes > 0 && plan.undo_revision == 0)
        plan.undo_revision = rollout_undo_revision(invocation, keys->selection.prefix);
    if (batch_holds(plan.writes, plan.writes_size))
        options.write = push_write_atomically;
    else if (status == 0)
        warning("These %" PRIu64 " changes need several transactions, because one holds %d keys "
                "and about 4 MiB. Pulls wait for the last one, but other clients see each.",
                plan.writes, BATCH_ITEMS_MAX);
    return finish_push(&plan, plan_run(&plan, status, &options), keys->selection.prefix);
}

int run_push(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(directory_keys_deinit) struct directory_keys keys = {0};
    _cleanup_free_ char *prefix = selection_folder(arguments->positional[1]);
    _cleanup_free_ char *finish = describe_command(arguments);
    struct failure failure = {0};
    int status;

    if (!prefix)
        return fail_usage(invocation, "push does not accept the empty PREFIX \"\".");
    if (invocation->route->bus)
        return fail_usage(invocation, "push works only over TCP; remove --bus=.");
    status = plan_check_terminal(invocation);
    if (status != 0)
        return status;
    status =
        fail_result(invocation, directory_keys_read(&keys, arguments, prefix, &failure), &failure);
    if (status != 0)
        return status;
    status = rollout_before_push(invocation, prefix);
    if (status != 0)
        return status;
    invocation->arguments = &keys.selection;
    status = push_keys(invocation, &keys, finish);
    invocation->arguments = arguments;
    return status;
}
