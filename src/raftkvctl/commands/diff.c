/* diff: shows how the selected keys have changed between two points. */
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/compare/comparison.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/output/output_changes.h"

int run_diff(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(comparison_close) struct comparison comparison = {0};
    struct output_changes changes = {.output = &invocation->output,
                                     .source_cluster = arguments->source_cluster};
    const char *wrong = selection_check(arguments);
    FILE *file = invocation->output.file;
    bool differs = false;
    int status;

    if (!wrong && !arguments->given[OPTION_FROM_POINT] && !arguments->source &&
        !arguments->source_cluster)
        wrong = "diff requires --from=REVISION|TIME, --source=PATH or --source-cluster=NAME.";
    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    status = comparison_open(&comparison, invocation, arguments->from_point, arguments->to_point);
    while (status == 0 && !comparison_ended(&comparison)) {
        differs = true;
        output_difference(&changes, comparison_side(&comparison.old_modes, comparison.old_item),
                          comparison_side(&comparison.new_modes, comparison.new_item),
                          arguments->keys_only);
        status = comparison_next(&comparison);
    }
    if (status != 0)
        return status;
    output_differences_end(&changes, comparison.before.revision, comparison.after.revision);
    /* Return 0 if the output could not be written, because main() reports that error only after the
     * status 0. */
    return differs && fflush(file) == 0 && !ferror(file) ? EXIT_STATUS_DIFFERS : 0;
}
