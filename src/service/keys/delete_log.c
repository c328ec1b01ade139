#include "service/keys/delete_log.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/message_ids.h"
#include "base/moment.h"
#include "proto/transactions.h"
#include "service/core/core.h"
#include "service/keys/range_deletes.h"
#include "service/keys/write_origin.h"

enum {
    ALWAYS_LOGGED_KEYS = 100,
    SMALL_DELETES_MAX = 100, /* the most small deletes that are logged in one interval */
    INTERVAL_MS = 10 * 1000,
};

static bool is_within_rate(struct delete_log *log, uint64_t now) {
    if (now - log->since >= INTERVAL_MS) {
        log->since = now;
        log->count = 0;
    }
    return log->count++ < SMALL_DELETES_MAX;
}

static void put_bound(FILE *file, const char *name, ProtobufCBinaryData bound) {
    _cleanup_free_ char *excerpt = NULL;

    if (bound.len == 0)
        return;
    excerpt = escape_excerpt(bytes_in(bound));
    fprintf(file, "%s%s %s", ftell(file) > 0 ? " " : "", name, excerpt);
}

static char *describe(const Raftkv__V1__KeyRange *range) {
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);

    check(file);
    put_bound(file, "prefix", range->prefix);
    put_bound(file, "from", range->from);
    put_bound(file, "to", range->to);
    if (ftell(file) == 0)
        fputs("all keys", file);
    fclose(file);
    return text;
}

void log_delete(struct call *call, const Raftkv__V1__DeleteRequest *request,
                const Raftkv__V1__DeleteResponse *response, uint64_t revision) {
    struct service *service = call->service;
    struct delete_log *log = &service->range_deletes->log;
    _cleanup_free_ char *range = NULL, *omitted = NULL, *time = NULL;

    if (!request->range || (response->deleted == 0 && !response->at_least))
        return;
    if (response->deleted < ALWAYS_LOGGED_KEYS && !response->at_least &&
        !is_within_rate(log, service->host->now(service->host))) {
        log->omitted++;
        return;
    }

    struct journal_event event = JOURNAL_EVENT(MESSAGE_RANGE_DELETED);
    const struct write_origin origin = write_origin_of(call);
    _cleanup_free_ char *client = write_origin_client(&origin);

    range = describe(request->range);
    if (log->omitted > 0)
        omitted = xasprintf(" %" PRIu64 " earlier small deletes were not logged.", log->omitted);
    log->omitted = 0;
    /* Name the time of the write. A large delete is logged when it ends, so the message's own
     * timestamp is too late to revert to. */
    if (call->written_time > 0)
        time = xasprintf(" Reverting to %s also undoes the earlier writes of that second.",
                         moment_format_utc((int64_t)call->written_time).text);
    journal_field(&event, "RAFTKV_USER=%s", origin.user.text);
    journal_field(&event, "RAFTKV_RANGE=%s", range);
    journal_field(&event, "RAFTKV_KEYS=%" PRIu64, response->deleted);
    journal_field(&event, "RAFTKV_INDEX=%" PRIu64, revision);
    journal_with(LOG_NOTICE, event.fields,
                 "Range delete by %s at revision %" PRIu64 ": %s%" PRIu64 " key%s, %s. "
                 "To undo it, revert to revision %" PRIu64 ".%s%s",
                 client, revision, response->at_least ? "at least " : "", response->deleted,
                 response->deleted == 1 ? "" : "s", range, revision - 1, time ?: "", omitted ?: "");
}

void log_transaction_deletes(struct call *call, const Raftkv__V1__TransactionRequest *request,
                             const Raftkv__V1__TransactionResponse *response, uint64_t revision) {
    struct branch branch = transaction_branch(request, response->succeeded);

    /* Stop where the results do not match the operations. A retry in a session gets the stored
     * response, even if the client changed the request. */
    for (size_t i = 0; i < branch.count && i < response->n_results; i++) {
        const Raftkv__V1__TransactionOperation *operation = branch.operations[i];
        const Raftkv__V1__TransactionResult *result = response->results[i];

        if ((int)operation->body_case != (int)result->body_case)
            return;
        if (operation_is_nested(operation))
            log_transaction_deletes(call, operation->transaction, result->transaction, revision);
        else if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
            log_delete(call, operation->delete_, result->delete_, revision);
    }
}
