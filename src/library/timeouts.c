/* The timers of calls: retries that become due, and deadlines with their errors. */
#include "library/nodes/nodes.h"

/* Returns a connection under test (trial.c) that still awaits an answer from its node, or NULL. */
static const struct connection *silent_trial(const struct raftkv_client *client) {
    LIST_EACH (const struct connection, connection, &client->connections, entry) {
        if (connection_is_attempt(connection) && !list_empty(&connection->sent))
            return connection;
    }
    return NULL;
}

/* Returns an endpoint that has no address yet because its name lookup is still running, or NULL. */
static const struct endpoint *silent_lookup(const struct raftkv_client *client) {
    CANDIDATES_EACH (candidate, client) {
        if (candidate->endpoint->lookup && !candidate_is_resolved(candidate))
            return candidate->endpoint;
    }
    return NULL;
}

static void set_timed_out(struct failure *ret, const struct connection *connection) {
    const struct line *line = &connection->line;

    if (line_is_held_up(line, loop_now()))
        failure_set(ret, ERROR_TIMEOUT,
                    "%s did not answer in time: the line is slow, and is still carrying a large "
                    "request or response.",
                    connection->address);
    else if (line_allowance(line) > 0)
        failure_set(ret, ERROR_TIMEOUT,
                    "%s did not answer in time: the line is slow, with a round trip of %u ms.",
                    connection->address, (unsigned)line->round_trip);
    else
        failure_set(ret, ERROR_TIMEOUT, "%s did not answer in time.", connection->address);
}

/* Fails the call with a timeout, or with the error of its last try. */
static void expire(struct raftkv_pending *call) {
    const struct raftkv_client *client = call->client;
    const struct connection *trial = client->current ? NULL : silent_trial(client);
    const struct endpoint *unresolved = client->current ? NULL : silent_lookup(client);
    struct failure failure = {0};

    if (call_is_sent(call)) {
        set_timed_out(&failure, call->connection);
        late_expect(call);
        failure.outcome_unknown = call->writes;
        call->reached_node = true;
        call->connection->check_due |= call->connection->heard < call->sent_at;
    } else if (call->reason) {
        failure = *call->reason;
    } else if (trial) {
        set_timed_out(&failure, trial);
        call->reached_node = true;
    } else if (client->unreachable.code) {
        failure = client->unreachable;
    } else if (unresolved) {
        failure_set(&failure, ERROR_TIMEOUT, "%s: Name resolution timed out.", unresolved->address);
    } else {
        failure_set(&failure, ERROR_TIMEOUT, "The request could not be sent in time.");
    }
    client_call_fail(call, &failure);
}

/* Gives a patient call the time that its line needs. */
static void extend(struct raftkv_pending *call) {
    LIST_EACH (const struct connection, connection, &call->client->connections, entry) {
        bool carries_it = connection == call->connection || connection == call->late->connection;
        uint64_t until = carries_it ? line_transfers_until(&connection->line) : 0;

        if (carries_it || !call->connection)
            call_allow_for(call, &connection->line);
        if (until > 0 && until + OVERDUE_MS > call->deadline)
            call_set_deadline(call, until + OVERDUE_MS);
    }
}

void calls_expire(struct list *list, uint64_t now) {
    LIST_EACH (struct raftkv_pending, call, list, entry) {
        if (call->is_rest)
            continue;
        if (call->deadline <= now && call->is_patient)
            extend(call);
        if (call->deadline <= now)
            expire(call);
        else
            call_set_deadline(call, call->deadline);
    }
}

static void send_delayed(struct raftkv_client *client, uint64_t now) {
    LIST_EACH (struct raftkv_pending, call, &client->delayed, entry) {
        if (loop_is_due(&client->loop, call->not_before, now))
            call_move(call, &client->waiting);
    }
}

bool calls_woken(struct raftkv_client *client, uint64_t now) {
    send_delayed(client, now);
    if (!loop_is_due(&client->loop, client->deadline, now))
        return false;
    client->deadline = LOOP_NEVER;
    calls_expire(&client->waiting, now);
    calls_expire(&client->delayed, now);
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        calls_expire(&connection->output, now);
        calls_expire(&connection->sent, now);
        calls_expire(&connection->watches, now);
    }
    return true;
}
