/* revert: restores the selected keys to their state at an earlier point, by writing new
 * revisions. */
#include <inttypes.h>

#include "client/compare/selection.h"
#include "client/output/text.h"
#include "client/write/plan_run.h"
#include "client/write/write.h"

/* Returns the malloc'd command line that finishes an interrupted revert. It always gives --to= as a
 * revision number, because a relative time, or the end of a growing archive, would mean a different
 * revision by the time the user runs it. */
static char *describe_command(const struct write_plan *plan, const struct arguments *arguments) {
    const char *path = arguments->source;
    _cleanup_free_ char *selection = selection_words(arguments);
    _cleanup_free_ char *source =
        path ? text_shell_word((const uint8_t *)path, strlen(path)) : NULL;
    char to[48] = "";

    if (plan->has_points)
        snprintf(to, sizeof to, " --to=%" PRIu64, plan->to_revision);
    return xasprintf("raftkvctl revert%s%s%s%s %s", source ? " --source=" : "", source ?: "", to,
                     arguments->only_deleted ? " --only-deleted" : "", selection);
}

int run_revert(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(write_plan_deinit) struct write_plan plan = {0};
    _cleanup_free_ char *heading = NULL, *finish = NULL;
    const char *wrong = selection_check(arguments);
    int status;

    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    if (!arguments->given[OPTION_TO_POINT] && !arguments->source)
        return fail_usage(invocation, "revert requires --to=REVISION|TIME or --source=PATH.");
    status = plan_check_terminal(invocation);
    if (status != 0)
        return status;
    status = write_plan_make_revert(&plan, invocation);
    heading = xasprintf("Back to revision %" PRIu64, plan.to_revision);
    finish = describe_command(&plan, arguments);
    return plan_run(
        &plan, status,
        &(struct plan_options){.heading = heading, .activity = "reverting", .finish = finish});
}
