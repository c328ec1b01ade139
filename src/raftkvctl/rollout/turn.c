#include "raftkvctl/rollout/turn.h"

#include <errno.h>
#include <poll.h>

#include "base/check.h"
#include "base/starts_with.h"

/* ---- the queue ---- */

void turn_leave(struct rollout_turn *turn) {
    turn->lock = raftkv_lock_free(turn->lock);
    turn->watch = raftkv_pending_cancel(turn->watch);
    turn->may_continue = false;
    rollout_drop_records(&turn->records);
    turn->token = 0;
}

/* With a callback, the library does not end the process. turn_verify() finds a loss. */
static void ignore_state(void *, struct raftkv_lock *, int) {
}

void turn_join_queue(struct rollout_turn *turn) {
    const struct reporter *reporter = turn->reporter;
    _cleanup_free_ char *name = rollout_key(reporter->prefix, ROLLOUT_QUEUE);

    check(reporter->session);
    turn_leave(turn);
    turn->session_count = reporter->session_count;
    turn->lock = raftkv_lock_new(reporter->session, name, raftkv_text(reporter->report.host),
                                 ignore_state, NULL);
}

bool turn_is_due(const struct rollout_turn *turn) {
    int state = raftkv_lock_get_state(turn->lock);

    return state == RAFTKV_LOCK_HELD || state == RAFTKV_LOCK_LOST;
}

/* ---- writing records ---- */

static int call(const struct rollout_turn *turn, struct raftkv_request *request,
                struct raftkv_answer **ret, struct failure *failure) {
    struct raftkv_client *client = turn->reporter->client;
    int r;

    /* If no node is reachable, wait instead of failing at once. The user's command may just have
     * restarted the network, or the cluster's only node. */
    raftkv_client_set_wait_for_nodes(client, true);
    raftkv_request_set_timeout(request, turn->reporter->ttl_ms);
    r = raftkv_call(client, request, ret);
    raftkv_client_set_wait_for_nodes(client, false);
    if (r != 0)
        failure_set(failure, ERROR_UNAVAILABLE, "The cluster has not confirmed the turn: %s",
                    raftkv_client_failure(client)->message);
    return r;
}

static int fail_lost(const struct rollout_turn *turn, struct failure *failure) {
    const struct raftkv_failure *cause = raftkv_lock_failure(turn->lock);

    return failure_set(failure, ERROR_SESSION_ENDED, "The machine has lost its turn: %s",
                       cause ? cause->message : "Its lease has ended.");
}

int turn_verify(struct rollout_turn *turn, struct failure *failure) {
    if (raftkv_lock_failure(turn->lock))
        return fail_lost(turn, failure);
    return call(turn, raftkv_get(raftkv_text(raftkv_lock_key(turn->lock))), NULL, failure);
}

static struct raftkv_request *put_or_delete(const char *key, const struct rollout_report *report) {
    _cleanup_free_ char *value = report ? report_encode(report) : NULL;

    return value ? raftkv_put(raftkv_text(key), raftkv_text(value))
                 : raftkv_delete(raftkv_text(key));
}

static int write_in_turn(struct rollout_turn *turn, const char *name,
                         const struct rollout_report *report, struct failure *failure) {
    _cleanup_free_ char *key = rollout_key(turn->reporter->prefix, name);
    struct raftkv_request *transaction;
    struct raftkv_answer *answer;
    int r;

    if (raftkv_lock_failure(turn->lock))
        return fail_lost(turn, failure);
    /* The lock is still held, so the session that owns it must exist. */
    check(turn->token > 0 && turn->reporter->session);
    transaction = raftkv_transaction();
    raftkv_request_if_number(transaction, raftkv_text(raftkv_lock_key(turn->lock)),
                             RAFTKV_CREATE_REVISION, RAFTKV_EQUAL, turn->token);
    raftkv_request_then(transaction, put_or_delete(key, report));
    raftkv_request_set_session(transaction, turn->reporter->session);
    r = call(turn, transaction, &answer, failure);
    if (r != 0)
        return r;
    r = raftkv_answer_conditions_held(answer) ? 0 : fail_lost(turn, failure);
    raftkv_answer_free(answer);
    return r;
}

int turn_set_trial(struct rollout_turn *turn, const struct rollout_report *trial,
                   struct failure *failure) {
    return write_in_turn(turn, ROLLOUT_TRIAL, trial, failure);
}

void turn_amend_trial(struct rollout_turn *turn, const struct rollout_report *before,
                      const struct rollout_report *after) {
    _cleanup_free_ char *key = rollout_key(turn->reporter->prefix, ROLLOUT_TRIAL);
    _cleanup_free_ char *old = report_encode(before);
    struct raftkv_request *write = put_or_delete(key, after);
    struct failure ignored;

    raftkv_request_if_value(write, raftkv_text(key), RAFTKV_EQUAL, raftkv_text(old));
    (void)call(turn, write, NULL, &ignored);
}

/* ---- reading records ---- */

/* Returns the malloc'd name of a key within the rollout's folder. */
static char *name_of(const struct rollout_turn *turn, const struct raftkv_item *item) {
    _cleanup_free_ char *folder = rollout_key(turn->reporter->prefix, "");
    _cleanup_free_ char *key = record_key_text(item);

    return xstrdup(starts_with(key, folder) ? key + strlen(folder) : "");
}

/* Reads the rollout's keys whose names begin with `start`, such as "running/", into
 * turn->records. */
static int list_records(struct rollout_turn *turn, const char *start, struct failure *failure) {
    _cleanup_free_ char *prefix = rollout_key(turn->reporter->prefix, start);
    struct raftkv_request *list = raftkv_list(raftkv_prefix(prefix));

    while (list) {
        const struct raftkv_item *item;
        struct raftkv_answer *page;
        int r = call(turn, TAKE(list), &page, failure);

        if (r != 0)
            return r;
        turn->revision = turn->revision ?: raftkv_answer_revision(page);
        for (size_t i = 0; (item = raftkv_answer_item(page, i)); i++) {
            _cleanup_free_ char *name = name_of(turn, item);

            rollout_add_record(&turn->records, name, item);
        }
        if (raftkv_answer_continuation(page).size > 0) {
            list = raftkv_list(raftkv_prefix(prefix));
            raftkv_request_set_continuation(list, raftkv_answer_continuation(page));
        }
        raftkv_answer_free(page);
    }
    rollout_infer_modes(&turn->records);
    return 0;
}

int turn_read_records(struct rollout_turn *turn, const struct rollout_version *current,
                      struct failure *failure) {
    struct rollout_report *recorded = &turn->records.completed.report;
    const struct rollout_report *completed;
    int r;

    if (raftkv_lock_failure(turn->lock))
        return fail_lost(turn, failure);
    turn->token = raftkv_lock_token(turn->lock);
    rollout_drop_records(&turn->records);
    turn->records.files = FILES_READ;
    turn->records.version = *current;
    turn->revision = 0;
    r = list_records(turn, ROLLOUT_TRIAL, failure)
            ?: list_records(turn, ROLLOUT_COMPLETED, failure);
    if (r != 0 || version_equal(recorded->held, current->id))
        return r;
    reporter_flush(turn->reporter);
    r = list_records(turn, ROLLOUT_RUNNING, failure);
    completed = rollout_completed(&turn->records);
    if (r != 0 || version_equal(completed->held, recorded->held))
        return r;
    *recorded = *completed;
    return write_in_turn(turn, ROLLOUT_COMPLETED, recorded, failure);
}

static void take_deletes(void *data, const struct raftkv_answer *answer) {
    struct rollout_turn *turn = data;
    const struct raftkv_event *event;

    if (raftkv_answer_failure(answer)) {
        turn->watch = NULL;
        turn->may_continue = true;
        return;
    }
    for (size_t i = 0; (event = raftkv_answer_event(answer, i)); i++) {
        _cleanup_free_ char *name = name_of(turn, event->item);

        turn->may_continue |= !starts_with(name, ROLLOUT_QUEUE);
    }
}

void turn_watch_records(struct rollout_turn *turn) {
    _cleanup_free_ char *folder = rollout_key(turn->reporter->prefix, "");
    struct raftkv_request *watch = raftkv_watch(raftkv_prefix(folder));

    check(!turn->watch);
    raftkv_request_set_flags(watch, RAFTKV_KEYS_ONLY | RAFTKV_WITHOUT_PUTS);
    raftkv_request_set_from_revision(watch, turn->revision + 1);
    turn->watch = raftkv_call_async(turn->reporter->client, watch, take_deletes, turn);
}

/* ---- a new connection ---- */

struct probe {
    int result; /* -EINPROGRESS until the request has ended */
    struct failure *failure;
};

static void take_probe(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_failure *cause = raftkv_answer_failure(answer);
    struct probe *probe = data;

    probe->result = 0;
    if (cause && cause->code != RAFTKV_ERROR_NOT_FOUND)
        probe->result = failure_set(
            probe->failure, ERROR_UNAVAILABLE,
            "The cluster has not confirmed the turn over a new connection: %s", cause->message);
}

int turn_probe(struct rollout_turn *turn, struct raftkv_client *fresh, uint32_t timeout_ms,
               struct failure *failure) {
    /* Keep serving the regular client during the test, so that it renews the session's lease. */
    struct raftkv_client *client = turn->reporter->client;
    struct raftkv_request *get = raftkv_get(raftkv_text(turn->reporter->running_key));
    struct probe probe = {-EINPROGRESS, failure};

    raftkv_client_set_wait_for_nodes(fresh, true);
    raftkv_request_set_timeout(get, timeout_ms);
    raftkv_call_async(fresh, get, take_probe, &probe);
    while (probe.result == -EINPROGRESS) {
        struct pollfd entries[] = {{.fd = raftkv_client_descriptor(fresh), .events = POLLIN},
                                   {.fd = raftkv_client_descriptor(client), .events = POLLIN}};
        int r;

        poll(entries, 2, -1);
        r = raftkv_client_process(fresh);
        if (r >= 0)
            r = raftkv_client_process(client);
        if (r < 0)
            probe.result = failure_set(failure, ERROR_INTERNAL, "%s.", strerror(-r));
    }
    raftkv_client_free(fresh);
    return probe.result;
}
