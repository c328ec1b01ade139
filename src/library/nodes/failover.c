/*
 * What happens to calls when a node cannot be reached, hangs or closes the connection.
 *
 * A connection attempt can also fail because the process has no free descriptor, its TLS files are
 * being replaced, or its clock is wrong. Such an attempt has STAGE_LOCAL, which never counts as a
 * refusal by the cluster. If any node has answered this client before, the error is Unavailable, so
 * locks and registrations retry as in any outage. If none has, a missing or invalid file gives
 * InvalidArgument, because it is probably a mistake in the setup.
 */
#include <sys/param.h>

#include "library/nodes/nodes.h"

enum {
    RETRY_DELAY_MAX_MS = 1000, /* the longest delay before a failed candidate is tried again */
    /* The same limit after a Busy error. It is longer, because each refusal costs the node a
     * handshake. */
    BUSY_DELAY_MAX_MS = 4000,
    LAST_CHANCE_MS = 750,
    /* How long the nodes must keep refusing the client's certificate before calls fail. This is
     * enough time to replace a certificate and its key. */
    REFUSED_MS = 5000,
};

/* ---- candidates that fail ---- */

/* Returns the most informative failure of all candidates. A TLS error ranks above a refused
 * connection, and the failure of an address that the user has chosen ranks above that of a learned
 * one. */
static const struct failure *most_telling(const struct candidate *best) {
    const struct raftkv_client *client = best->endpoint->client;

    CANDIDATES_EACH (candidate, client) {
        if (candidate->failures > 0 &&
            (candidate->stage != best->stage ? candidate->stage > best->stage
                                             : candidate->endpoint->origin >= ORIGIN_SAVED &&
                                                   best->endpoint->origin < ORIGIN_SAVED))
            best = candidate;
    }
    return &best->failure;
}

/* Once all candidates have failed, fails the calls that are not meant to wait for a node. */
static void give_up_if_exhausted(struct raftkv_client *client) {
    struct list *const lists[] = {&client->waiting, &client->delayed};

    CANDIDATES_EACH (candidate, client) {
        if (candidate->endpoint->origin != ORIGIN_NONE && !candidate->is_exhausted)
            return;
    }
    CANDIDATES_EACH (candidate, client) {
        candidate->is_exhausted = false;
    }
    for (size_t i = 0; i < 2; i++) {
        LIST_EACH (struct raftkv_pending, call, lists[i], entry) {
            bool awaits_outcome = call->outcome_unknown && call->retry == RETRY_ALWAYS;

            if (call->give_up >= GIVE_UP_IF_UNREACHABLE && !awaits_outcome &&
                !client->waits_for_nodes)
                client_call_fail(call, &client->unreachable);
        }
    }
}

/* Whether all addresses have failed, at least half of them with a TLS error. One node with a bad
 * certificate must not make an outage of the others look like a refusal of the client's
 * certificate. */
static bool is_refused(const struct raftkv_client *client) {
    size_t count = 0, refusals = 0;

    CANDIDATES_EACH (candidate, client) {
        if (candidate->endpoint->origin == ORIGIN_NONE)
            continue;
        if (candidate->failures == 0)
            return false;
        count++;
        refusals += candidate->stage == STAGE_TLS;
    }
    return 2 * refusals >= count;
}

static void fail_if_refused(struct raftkv_client *client) {
    struct failure failure = client->unreachable;
    struct raftkv_pending *call;

    if (!client->fails_if_refused || !is_refused(client)) {
        client->refused_since = 0;
        return;
    }
    if (client->refused_since <= client->answered_at)
        client->refused_since = loop_now();
    if (loop_now() < client->refused_since + REFUSED_MS)
        return;
    failure.code = ERROR_UNAUTHENTICATED;
    while ((call = calls_first(&client->waiting) ?: calls_first(&client->delayed)))
        client_call_fail(call, &failure);
}

/* Gives the waiting calls the reason why they have no node. */
static void tell_waiting(const struct candidate *candidate) {
    struct raftkv_client *client = candidate->endpoint->client;

    LIST_EACH (struct raftkv_pending, call, &client->waiting, entry) {
        if (candidate->failures == 1 && call_missed(call))
            continue;
        call->reached_node = client->unreachable.code != ERROR_UNAVAILABLE &&
                             /* An error in the local TLS files. */
                             client->unreachable.code != ERROR_INVALID_ARGUMENT;
        if (call->reason)
            *call->reason = client->unreachable;
    }
}

/* Records a candidate's failure, and delays its next attempt. `had_calls` means that the failed
 * connection had calls, to which call_lost() has already reported the failure. */
static void note_failure(struct candidate *candidate, enum stage stage,
                         const struct failure *failure, bool had_calls) {
    struct raftkv_client *client = candidate->endpoint->client;
    uint32_t delay_max = failure->code == ERROR_BUSY ? BUSY_DELAY_MAX_MS : RETRY_DELAY_MAX_MS;

    if (!had_calls)
        client->attempt_at = 0;
    if (candidate->endpoint->origin == ORIGIN_NONE)
        return;
    candidate->retry_at = loop_now() + backoff(candidate->failures++, delay_max);
    candidate->stage = stage;
    candidate->failure = *failure;
    if (client->current)
        return;
    client->unreachable = *most_telling(candidate);
    if (!had_calls)
        tell_waiting(candidate);
    give_up_if_exhausted(client);
    fail_if_refused(client);
}

void client_dial_failed(struct candidate *candidate, enum stage stage,
                        const struct failure *failure) {
    /* The candidate is not exhausted while a lookup may find other addresses for its name, or while
     * another attempt may still succeed. A patient dial decides that when it ends. */
    if (!candidate->dials[0].done)
        candidate->is_exhausted = !candidate->endpoint->lookup && !candidate_attempt(candidate);
    note_failure(candidate, stage, failure, false);
}

void client_attempt_is_overdue(const struct connection *connection, bool is_hopeless) {
    struct candidate *candidate = candidate_of(connection);
    struct failure failure = {0};

    if (!candidate)
        return;
    if (connection_in_handshake(connection))
        failure_set(&failure, ERROR_UNAVAILABLE, "%s: no TLS: the handshake timed out.",
                    connection->address);
    else
        failure_set(&failure, ERROR_TIMEOUT, "%s did not answer in time.", connection->address);
    candidate->is_exhausted = is_hopeless;
    note_failure(candidate, STAGE_ANSWER, &failure, false);
}

/* Records a failure of the connection's candidate. Call it if the connection has ended before its
 * node answered any call. */
static void note_unanswered(const struct connection *connection, const struct failure *failure) {
    struct candidate *candidate = candidate_of(connection);

    if (!candidate)
        return;
    /* Decide whether waiting for this address is pointless. It is not after the first failure,
     * because a node that has stopped may be back at once. A busy or slow node is worth waiting for
     * too. So is a node of another cluster, which trial.c may accept as a last resort. */
    candidate->is_exhausted =
        candidate->failures > 0 && failure->code != ERROR_BUSY && failure->code != ERROR_TIMEOUT &&
        !candidate->endpoint->lookup &&
        !(connection->stage == STAGE_ANSWER && candidate_attempt(candidate)) &&
        !(connection->stage == STAGE_CLUSTER && candidate->endpoint->origin >= ORIGIN_SAVED);
    /* A port that requires TLS ends a plain connection with Unauthenticated. */
    note_failure(candidate, failure->code == ERROR_UNAUTHENTICATED ? STAGE_TLS : connection->stage,
                 failure, !connection->on_trial);
}

/* ---- connections that fail ---- */

void client_abandon(struct connection *connection, const struct failure *failure) {
    struct list *const lists[] = {&connection->sent, &connection->watches, &connection->output};

    connection->abandoned = true;
    connection->client->seeks_leader |= connection->client->current == connection;
    client_release(connection);
    for (size_t i = 0; i < 3; i++) {
        LIST_EACH (struct raftkv_pending, call, lists[i], entry) {
            bool untouched = !call_is_sent(call);

            if (call->is_rest || !call_may_retry(call, call->may_move || untouched))
                continue;
            late_expect(call);
            call_lost(call, failure, untouched);
        }
    }
}

void client_suspect(struct connection *connection, const struct failure *failure) {
    if (connection->client->current == connection) {
        connection->trial.is_wanted = true;
        LIST_EACH (struct raftkv_pending, call, &connection->watches, entry) {
            /* Cancel the watch at this node, which could otherwise serve it twice. */
            call->hooks->cancelled(call);
        }
    }
    client_abandon(connection, failure);
}

/* Shortens the deadlines of the writes in the list. A write without a session cannot move to
 * another node, and would block its program for the whole timeout. */
static void limit_writes(struct list *list, uint64_t limit) {
    LIST_EACH (struct raftkv_pending, call, list, entry) {
        if (fits_a_session(call->kind))
            call_set_deadline(call, MIN(call->deadline, limit));
    }
}

void client_evacuate(const struct connection *next, uint64_t allowance) {
    struct raftkv_client *client = next->client;
    uint64_t now = loop_now(), limit = now + LAST_CHANCE_MS + allowance;
    struct failure failure = {0};

    if (client->current) {
        failure_set(&failure, ERROR_NO_LEADER, "%s has no leader.", client->current->address);
        if (client->user && !next->login_id)
            client_suspect(client->current, &failure);
        else
            client_abandon(client->current, &failure);
    }
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        if (!connection->abandoned || line_transfers_until(&connection->line) > now)
            continue;
        limit_writes(&connection->sent, limit);
        limit_writes(&connection->output, limit);
    }
}

static void fail_watches(struct list *list, const struct failure *failure) {
    LIST_EACH (struct raftkv_pending, call, list, entry) {
        if (!call_is_running_watch(call))
            continue;
        call->hooks->cancelled(call);
        call->reached_node = true;
        client_call_fail(call, failure);
    }
}

void client_fail_watches(struct raftkv_client *client, const struct failure *failure) {
    fail_watches(&client->waiting, failure);
    fail_watches(&client->delayed, failure);
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        fail_watches(&connection->output, failure);
        fail_watches(&connection->watches, failure);
    }
}

void client_lost(struct connection *connection, const struct failure *failure, bool untouched) {
    struct raftkv_client *client = connection->client;
    bool was_current = client->current == connection;
    struct raftkv_pending *call;

    if (connection->source.fd < 0)
        return;
    loop_close(&client->loop, &connection->source);
    list_remove(&connection->entry);
    list_append(&client->closed, &connection->entry);
    late_forget_all(connection);
    if (client->backup_source == connection)
        client->backup_source = NULL;
    while ((call = calls_first(&connection->sent)))
        call_lost(call, failure, untouched);
    while ((call = calls_first(&connection->watches)))
        call_lost(call, failure, untouched);
    while ((call = calls_first(&connection->output)))
        call_lost(call, failure, true);
    /* Answers that precede a login do not show that the node serves this user. */
    if (connection->logs_in)
        connection->has_answered = false;
    client_release(connection);
    if (was_current)
        client->unreachable = *failure;
    if (was_current && connection->has_answered)
        candidates_shuffle(connection);
    if (connection_is_attempt(connection) || (was_current && !connection->has_answered))
        note_unanswered(connection, failure);
    connection->on_trial = false;
}

void client_close(struct connection *connection) {
    static const struct failure unneeded = {.code = ERROR_UNAVAILABLE};

    connection->on_trial = false;
    client_lost(connection, &unneeded, true);
}
