/* history, which reads the versions of a key page by page, and compact. */
#include <inttypes.h>
#include <time.h>

#include "base/limits.h"
#include "base/memory.h"
#include "base/moment.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/point.h"

/* Returns seconds since the epoch, or 0 if the node cannot tell. */
static uint64_t find_time(struct invocation *invocation, uint64_t revision) {
    Raftkv__V1__RevisionTimeRequest body = RAFTKV__V1__REVISION_TIME_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r;

    body.revision = revision;
    body.stale = true;
    r = invocation_try(invocation, REQUEST_OF(REVISION_TIME, revision_time, &body), &response,
                       &failure);
    return r == 0 && !response->error ? response->revision_time->time : 0;
}

/* Prints where the history starts. Otherwise a key whose delete has been discarded from the history
 * would look as if it had never existed. */
static void print_start(struct invocation *invocation, uint64_t revision) {
    uint64_t since = revision > 1 ? find_time(invocation, revision) : 0;
    FILE *file = invocation->output.file;

    fprintf(file, "The history starts at revision %" PRIu64, revision);
    if (since > 0)
        fprintf(file, " (%s)", moment_format((int64_t)since).text);
    fputs(revision > 1 ? ". Earlier changes, including deletes, have been discarded.\n"
                       : ", so it is complete.\n",
          file);
}

int run_history(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__HistoryRequest body = RAFTKV__V1__HISTORY_REQUEST__INIT;
    struct output_list list = {.output = &invocation->output, .keys_only = arguments->keys_only};
    uint64_t left = arguments->limit ?: UINT64_MAX;
    int status;

    body.key = bytes_field_of(arguments->positional[0]);
    body.keys_only = arguments->keys_only;
    body.revision = arguments->revision;
    body.stale = arguments->stale;
    do {
        _cleanup_(response_free) Response *response = NULL;
        const Raftkv__V1__HistoryResponse *page;

        body.limit = left < LIST_ITEMS_DEFAULT ? (uint32_t)left : LIST_ITEMS_DEFAULT;
        status = invocation_call(invocation, REQUEST_OF(HISTORY, history, &body), &response);
        if (status != 0)
            break;
        page = response->history;
        left = page->next > 0 && page->n_events < left ? left - page->n_events : 0;
        body.revision = page->next;
        output_history_page(&list, page, arguments->show_time || invocation->output.terminal,
                            left == 0);
        if (left == 0 && invocation->output.terminal && !invocation->output.json)
            print_start(invocation, page->compacted_revision);
    } while (left > 0);
    table_free(list.table);
    return status;
}

int run_compact(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__CompactRequest body = RAFTKV__V1__COMPACT_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct point point;
    int status;

    if (!point_parse(arguments->positional[0], time(NULL), &point)) {
        _cleanup_free_ char *reason = point_explain(arguments->positional[0], time(NULL));

        return fail_usage(invocation, "%s", reason ?: "The argument must be " POINT_RULE ".");
    }
    status = point_resolve(invocation, point, &body.revision);
    if (status != 0)
        return status;
    status = invocation_call(invocation, REQUEST_OF(COMPACT, compact, &body), &response);
    if (status == 0)
        output_compact(&invocation->output, response->compact);
    return status;
}
