/*
 * A large push or revert writes its keys in several transactions (batches). Meanwhile, pulls must
 * not install the half-written keys, and a second push or revert must not mix its keys in. The
 * writer prevents both with markers, which are keys that flag a folder as unfinished:
 *
 * 1. The first transaction checks that no key has changed since the writes were planned. It writes
 *    the top marker, which covers the whole prefix, with a random value. It also overwrites the
 *    markers of other writers, so that their next batch fails.
 * 2. Each batch requires that the top marker still has this writer's value. The batch also rewrites
 *    the marker. Otherwise a writer in step 1 could miss a batch that only deletes keys.
 * 3. A pull of a subfolder does not see the top marker. So when two successive batches have keys in
 *    the same subfolder, the deepest such folder first gets a marker of its own.
 * 4. After the last batch, the writer deletes the markers, the top one last.
 *
 * A marker has no lease, because it must remain if the writer is killed.
 */
#include "raftkvctl/bulk/markers.h"

#include <inttypes.h>
#include <systemd/sd-id128.h>

#include "base/check.h"
#include "base/limits.h"
#include "raftkvctl/bulk/push_atomic.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/compare/unfinished.h"
#include "raftkvctl/rollout/record.h"

/* Sets *ret to whether the key exists now or appears in the history. A key that the user may not
 * read counts as never having existed. */
static int has_existed(struct invocation *invocation, const char *key, bool *ret) {
    Raftkv__V1__HistoryRequest body = RAFTKV__V1__HISTORY_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r, code;

    if (strlen(key) > KEY_SIZE_MAX) {
        *ret = false;
        return 0;
    }
    body.key = bytes_field_of(key);
    body.limit = 1;
    r = invocation_try(invocation, REQUEST_OF(HISTORY, history, &body), &response, &failure);
    code = r ?: (int)response_code(response);
    if (code != 0 && code != ERROR_NOT_FOUND && code != ERROR_PERMISSION_DENIED)
        return fail_call(invocation, r, response, &failure);
    *ret = code == 0 && response->history->n_events > 0;
    return 0;
}

/* Sets *ret to whether `folder`, or a folder above it, has ever been the target of a push. A revert
 * writes its marker keys only in such folders. Other folders belong to programs that may fail on an
 * unknown key. */
static int was_pushed(struct invocation *invocation, const char *folder, bool *ret) {
    bool found = false;

    for (const char *slash = strchr(folder, '/'); slash && !found; slash = strchr(slash + 1, '/')) {
        _cleanup_free_ char *above = xasprintf("%.*s/", (int)(slash - folder), folder);
        _cleanup_free_ char *marker = xasprintf("%s" UNFINISHED_PUSH, above);
        _cleanup_free_ char *record = rollout_key(above, ROLLOUT_PUSH);
        int status = has_existed(invocation, marker, &found);

        if (status == 0 && !found)
            status = has_existed(invocation, record, &found);
        if (status != 0)
            return status;
    }
    *ret = found;
    return 0;
}

/* Sets *ret to whether this push or revert has to write marker keys, or has to delete the markers
 * that an interrupted command has left. `folder` is the selected prefix, or NULL if the keys are
 * selected in another way. */
static int needs_markers(const struct write_plan *plan, const char *folder, bool *ret) {
    bool is_large = !batch_holds(plan->writes, plan->writes_size);

    if (!plan->pushes && plan->marker_count == 0 && is_large && folder)
        return was_pushed(plan->invocation, folder, ret);
    *ret = plan->pushes ? is_large : plan->marker_count > 0;
    return 0;
}

static void add_put(struct markers *markers, struct bytes key, uint64_t expected) {
    const struct batch_item item = {
        .key = key, .value = text_bytes(markers->token), .expected = expected};

    if (batch_can_take(markers->batch, &item))
        batch_append(markers->batch, &item);
}

/* Returns true, and turns the error into a warning, if a revert could not write its marker key
 * because the cluster is full. The revert must continue, because it may be the way to free
 * space. */
static bool tolerate_no_space(const struct markers *markers, int status) {
    struct command_failure *failure = &markers->plan->invocation->failure;

    if (markers->plan->pushes || status != error_exit_status(ERROR_NO_SPACE))
        return false;
    free(TAKE(failure->message));
    failure->code = ERROR_OK;
    warning("There is no space for the key that makes pulls wait. They may see a part of this "
            "revert.");
    return true;
}

static int write_top(struct markers *markers, struct batch *writes) {
    const struct write_plan *plan = markers->plan;
    const struct bytes top = text_bytes(markers->top);
    uint64_t expected = 0;
    sd_id128_t token;
    int status;

    check(sd_id128_randomize(&token) >= 0);
    sd_id128_to_string(token, markers->token);
    for (size_t i = 0; i < plan->marker_count; i++)
        if (bytes_compare(buffer_bytes(&plan->markers[i].key), top) == 0)
            expected = plan->markers[i].revision;
    add_put(markers, top, expected);
    for (size_t i = 0; i < plan->marker_count; i++)
        add_put(markers, buffer_bytes(&plan->markers[i].key), plan->markers[i].revision);
    status = push_write_atomically(markers->batch, plan);
    batch_reset(markers->batch);
    if (tolerate_no_space(markers, status)) {
        free(TAKE(markers->top));
        return 0;
    }
    writes->guard = (struct batch_item){.key = top, .value = text_bytes(markers->token)};
    markers->batch->guard = writes->guard;
    return status;
}

int markers_begin(struct markers *markers, struct write_plan *plan, struct batch *writes) {
    const struct arguments *arguments = plan->invocation->arguments;
    /* With --match=, write no marker key. The pattern would not select that key, so after an
     * interruption, running the same command again would never delete it. */
    _cleanup_free_ char *folder = arguments->prefix && arguments->match.count == 0
                                      ? selection_folder(arguments->prefix)
                                      : NULL;
    bool needed = false;
    int status = needs_markers(plan, folder, &needed);

    if (status != 0 || !needed)
        return status;
    markers->plan = plan;
    markers->batch = batch_new(plan->invocation, false);
    if (!folder)
        return 0;
    /* The name of a revert's marker key includes the current revision, to make it unique. Otherwise
     * it could collide with an old marker among the keys that the revert restores. */
    markers->name = plan->pushes ? xstrdup(UNFINISHED_PUSH)
                                 : xasprintf(UNFINISHED_REVERT "%" PRIu64, plan->preview_revision);
    markers->top = xasprintf("%s%s", folder, markers->name);
    return write_top(markers, writes);
}

static int flush_markers(struct markers *markers) {
    int status = batch_write(markers->batch);

    batch_reset(markers->batch);
    return status;
}

int markers_split(struct markers *markers, struct bytes last, struct bytes next) {
    _cleanup_(buffer_deinit) struct buffer key = BUFFER_NULL;
    size_t folder = 0;
    int status;

    if (!markers->top)
        return 0;
    for (size_t i = 0; i < last.size && i < next.size && last.data[i] == next.data[i]; i++)
        if (last.data[i] == '/' && i + strlen(markers->name) < KEY_SIZE_MAX)
            folder = i + 1;
    buffer_append(&key, last.data, folder);
    buffer_append_text(&key, markers->name);
    if (key.size <= strlen(markers->top) ||
        memcmp(key.data, markers->top, strlen(markers->top) - strlen(markers->name)) != 0 ||
        !write_plan_add_marker(markers->plan, buffer_bytes(&key), 0))
        return 0;
    add_put(markers, buffer_bytes(&key), 0);
    status = flush_markers(markers);
    return tolerate_no_space(markers, status) ? 0 : status;
}

static int add_delete(struct markers *markers, struct bytes key) {
    const struct batch_item item = {.key = key, .deletes = true};
    int status = batch_can_take(markers->batch, &item) ? 0 : flush_markers(markers);

    if (status == 0)
        batch_append(markers->batch, &item);
    return status;
}

int markers_end(struct markers *markers) {
    const struct bytes top = text_bytes(markers->top ?: "");
    int status = 0;

    if (!markers->batch)
        return 0;
    for (size_t i = 0; status == 0 && i < markers->plan->marker_count; i++) {
        const struct bytes key = buffer_bytes(&markers->plan->markers[i].key);

        if (bytes_compare(key, top) != 0)
            status = add_delete(markers, key);
    }
    if (status == 0 && markers->top)
        status = add_delete(markers, top);
    return status != 0 ? status : flush_markers(markers);
}

void markers_deinit(struct markers *markers) {
    batch_free(markers->batch);
    free(markers->name);
    free(markers->top);
}
