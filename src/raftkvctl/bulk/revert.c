/* revert: restores the selected keys to their state at an earlier point, by writing new
 * revisions. */
#include <inttypes.h>

#include "base/shell.h"
#include "raftkvctl/bulk/bulk.h"
#include "raftkvctl/bulk/plan_run.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"

/* Returns the malloc'd command line that finishes an interrupted revert. It always gives --to= as a
 * revision number, because a relative time, or the end of a growing archive, would mean a different
 * revision by the time the user runs it. */
static char *describe_command(const struct write_plan *plan, const struct arguments *arguments) {
    const char *path = arguments->source_cluster ?: arguments->source;
    const char *option = arguments->source_cluster ? " --source-cluster=" : " --source=";
    _cleanup_free_ char *selection = selection_words(arguments);
    _cleanup_free_ char *source = path ? shell_word(path) : NULL;
    _cleanup_free_ char *head = NULL;
    char to[48] = "", ttl[48] = "";

    if (plan->has_points)
        snprintf(to, sizeof to, " --to=%" PRIu64, plan->to_revision);
    if (arguments->revert_ttl_ms > 0)
        snprintf(ttl, sizeof ttl, " --ttl=%" PRIu64 "ms", arguments->revert_ttl_ms);
    head = xasprintf("revert%s%s%s%s%s", source ? option : "", source ?: "", to, ttl,
                     arguments->only_deleted ? " --only-deleted" : "");
    return suggestion(head, selection);
}

static char *describe_goal(const struct write_plan *plan, const struct arguments *arguments) {
    if (arguments->source_cluster)
        return xasprintf("To match cluster %s at revision %" PRIu64, arguments->source_cluster,
                         plan->to_revision);
    if (plan->keeps_leased)
        return xstrdup("To match the export");
    return xasprintf("Back to revision %" PRIu64, plan->to_revision);
}

/* The keys of a batch share one new lease. A put with a TTL of its own cannot be part of a larger
 * transaction. */
static int write_with_new_lease(struct batch *batch, const struct write_plan *plan) {
    Raftkv__V1__GrantLeaseRequest body = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    _cleanup_(response_free) Response *granted = NULL;

    body.ttl_ms = plan->invocation->arguments->revert_ttl_ms;
    for (struct batch_item *item = batch->items; item < batch->items + batch->count; item++) {
        int status = 0;

        if (!item->needs_lease)
            continue;
        invocation_restart_timeout(plan->invocation);
        if (!granted)
            status = invocation_call(plan->invocation, REQUEST_OF(GRANT_LEASE, grant_lease, &body),
                                     &granted);
        if (status != 0)
            return status;
        item->lease = granted->grant_lease->lease;
    }
    return batch_write(batch);
}

int run_revert(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(write_plan_deinit) struct write_plan plan = {0};
    _cleanup_free_ char *heading = NULL, *finish = NULL;
    const char *wrong = selection_check(arguments);
    int status;

    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    if (!arguments->given[OPTION_TO_POINT] && !arguments->source && !arguments->source_cluster)
        return fail_usage(invocation, "revert requires --to=REVISION|TIME, --source=PATH or "
                                      "--source-cluster=NAME.");
    status = plan_check_terminal(invocation);
    if (status != 0)
        return status;
    status = write_plan_make_revert(&plan, invocation);
    heading = describe_goal(&plan, arguments);
    finish = describe_command(&plan, arguments);
    status = plan_run(&plan, status,
                      &(struct plan_options){.heading = heading,
                                             .activity = "reverting",
                                             .finish = finish,
                                             .write = write_with_new_lease});
    fflush(invocation->output.file);
    if (plan.keys_of_locks > 0)
        notice("Keys of locks and elections are left alone: %" PRIu64 ".", plan.keys_of_locks);
    if (plan.keys_with_lease > 0)
        notice("Keys with a lease are left alone: %" PRIu64 ".", plan.keys_with_lease);
    if (plan.keys_needing_ttl > 0)
        warning("To bring back the keys whose lease has ended, give them a new time to live, as in "
                "--ttl=1h.");
    return status;
}
