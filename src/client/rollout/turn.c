#include "client/rollout/turn.h"

#include "base/check.h"

/* ---- the queue ---- */

void turn_leave(struct rollout_turn *turn) {
    turn->lock = raftkv_lock_free(turn->lock);
    turn->watch = raftkv_pending_cancel(turn->watch);
    turn->trials_have_changed = false;
    turn->token = 0;
}

void turn_join_queue(struct rollout_turn *turn) {
    const struct reporter *reporter = turn->reporter;
    _cleanup_free_ char *name = rollout_key(reporter->prefix, ROLLOUT_QUEUE);

    check(reporter->session);
    turn_leave(turn);
    turn->lock =
        raftkv_lock_new(reporter->session, name, raftkv_text(reporter->report.host), NULL, NULL);
}

bool turn_is_due(const struct rollout_turn *turn) {
    int state = raftkv_lock_get_state(turn->lock);

    return state == RAFTKV_LOCK_HELD || state == RAFTKV_LOCK_LOST;
}

/* ---- the trials ---- */

static int call(const struct rollout_turn *turn, struct raftkv_request *request,
                struct raftkv_answer **ret, struct failure *failure) {
    struct raftkv_client *client = turn->reporter->client;
    int r;

    /* The command may have restarted the network, or the only node. */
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

int turn_begin(struct rollout_turn *turn, struct failure *failure) {
    struct raftkv_request *transaction;
    struct raftkv_answer *answer;
    int r;

    if (raftkv_lock_failure(turn->lock))
        return fail_lost(turn, failure);
    turn->token = raftkv_lock_token(turn->lock);
    transaction = raftkv_transaction();
    for (enum trial_kind kind = 0; kind < TRIAL_KIND_COUNT; kind++) {
        _cleanup_free_ char *key = rollout_key(turn->reporter->prefix, trial_key_name(kind));

        raftkv_request_then(transaction, raftkv_get(raftkv_text(key)));
    }
    r = call(turn, transaction, &answer, failure);
    if (r != 0)
        return r;
    turn->revision = raftkv_answer_revision(answer);
    for (enum trial_kind kind = 0; kind < TRIAL_KIND_COUNT; kind++) {
        const struct raftkv_answer *result = raftkv_answer_result(answer, kind);
        const struct raftkv_item *item = result ? raftkv_answer_item(result, 0) : NULL;

        if (!item || !report_decode(item->value, &turn->trials[kind]))
            turn->trials[kind] = (struct rollout_report){0};
    }
    raftkv_answer_free(answer);
    return 0;
}

int turn_set_trial(struct rollout_turn *turn, enum trial_kind kind,
                   const struct rollout_report *trial, struct failure *failure) {
    _cleanup_free_ char *key = rollout_key(turn->reporter->prefix, trial_key_name(kind));
    _cleanup_free_ char *value = trial ? report_encode(trial) : NULL;
    struct raftkv_request *transaction;
    struct raftkv_answer *answer;
    int r;

    if (raftkv_lock_failure(turn->lock))
        return fail_lost(turn, failure);
    check(turn->token > 0 && turn->reporter->session); /* the lock ends with the session */
    transaction = raftkv_transaction();
    raftkv_request_if_number(transaction, raftkv_text(raftkv_lock_key(turn->lock)),
                             RAFTKV_CREATE_REVISION, RAFTKV_EQUAL, turn->token);
    raftkv_request_then(transaction, value ? raftkv_put(raftkv_text(key), raftkv_text(value))
                                           : raftkv_delete(raftkv_text(key)));
    raftkv_request_set_session(transaction, turn->reporter->session);
    r = call(turn, transaction, &answer, failure);
    if (r != 0)
        return r;
    r = raftkv_answer_conditions_held(answer) ? 0 : fail_lost(turn, failure);
    raftkv_answer_free(answer);
    return r;
}

void turn_amend_trial(struct rollout_turn *turn, enum trial_kind kind,
                      const struct rollout_report *before, const struct rollout_report *after) {
    _cleanup_free_ char *key = rollout_key(turn->reporter->prefix, trial_key_name(kind));
    _cleanup_free_ char *old = report_encode(before), *value = report_encode(after);
    struct raftkv_request *put = raftkv_put(raftkv_text(key), raftkv_text(value));
    struct failure ignored;

    raftkv_request_if_value(put, raftkv_text(key), RAFTKV_EQUAL, raftkv_text(old));
    (void)call(turn, put, NULL, &ignored);
}

static void take_trial_change(void *data, const struct raftkv_answer *answer) {
    struct rollout_turn *turn = data;

    if (raftkv_answer_failure(answer))
        turn->watch = NULL;
    if (!turn->watch || raftkv_answer_event(answer, 0))
        turn->trials_have_changed = true;
}

void turn_watch_trials(struct rollout_turn *turn) {
    _cleanup_free_ char *folder = rollout_key(turn->reporter->prefix, ROLLOUT_TRIALS);
    struct raftkv_request *watch = raftkv_watch(raftkv_prefix(folder));

    check(!turn->watch);
    raftkv_request_set_flags(watch, RAFTKV_KEYS_ONLY | RAFTKV_WITHOUT_PUTS);
    raftkv_request_set_from_revision(watch, turn->revision + 1);
    turn->watch = raftkv_call_async(turn->reporter->client, watch, take_trial_change, turn);
}
