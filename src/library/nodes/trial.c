/*
 * trial: decides which connection becomes the current one.
 *
 * 1. A connection on trial asks for the members, and carries no password or call yet. The answer
 *    proves that the node runs, and names its cluster. The address does not identify the cluster:
 *    addresses are reused, and 127.0.0.1 means another node on each machine.
 * 2. If the last node was silent or had no leader, the new one must also confirm a leader. Both
 *    requests take one round trip together. The second request is repeated until the node confirms
 *    a leader. While the silent node is still in use, that must be a new leader (second_opinion.c).
 * 3. The first connection to pass becomes the current one, and the other attempts are cancelled.
 * 4. If it must log in first, the old connection is on trial until then. On a slow line, it may
 *    well be able to carry calls sooner.
 *
 * A trial has no timeout, because a new connection would start at the end of a busy node's queue.
 * If the client has only one address, the trial is just the TLS handshake, if any. Even such a
 * client runs the full trial once a node has been silent or a cluster has been replaced.
 *
 * Without step 2, the client would visit each node of a cut-off site in turn. TCP keepalive ends a
 * trial if the node's machine has gone.
 */
#include "library/nodes/nodes.h"

enum {
    QUESTION_INTERVAL_MS = 500,
    /* After a handshake has taken this long, calls that do not wait for nodes fail. */
    HOPELESS_MS = 60 * 1000,
};

static void end(struct connection *connection) {
    raftkv_pending_cancel(connection->trial.members);
    raftkv_pending_cancel(connection->trial.leader);
    if (connection->trial.is_overdue)
        connection_probe_machine(connection, false);
    connection->trial = (struct trial){0};
    connection->on_trial = false;
}

/* `awaits_login` keeps the trials of the connections that have logged in already. */
static void stop(struct raftkv_client *client, bool awaits_login) {
    client->seeks_leader = false;
    if (client->current)
        client->current->second_opinion.state = OPINION_NONE;
    client->preferred = NULL;
    client->attempt_at = client->refresh_at = 0;
    CANDIDATES_EACH (candidate, client) {
        candidate_stop_dials(candidate);
    }
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        if (!awaits_login || !connection->abandoned || !connection->login_id)
            end(connection);
    }
}

void trials_stop(struct raftkv_client *client) {
    stop(client, false);
}

void trials_note_login(struct connection *current) {
    LIST_EACH (struct connection, connection, &current->client->connections, entry) {
        if (connection->abandoned)
            end(connection);
    }
}

/* Makes the connection the current one. If `is_good` is false, its node is used only for lack of a
 * better one, so the other attempts continue. */
static void adopt(struct connection *connection, bool is_good) {
    struct raftkv_client *client = connection->client;

    end(connection);
    connection_log_in(connection);
    if (is_good)
        stop(client, connection->logs_in);
    candidates_put_last(connection);
    client->current = connection;
    connection->abandoned = false;
    connection->kept_until = 0;
    connection->second_opinion.state = OPINION_NONE;
    connection->checked_at = loop_now();
}

static void take_leader(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct connection *connection = data;
    struct raftkv_client *client = connection->client;

    connection->trial.leader = NULL;
    if (!connection->on_trial || !connection->trial.is_accepted)
        return;
    connection->trial.lacks_leader = failure != NULL;
    if (connection->trial.lacks_leader && client->current)
        return;
    if (!failure && second_opinion_is_wanted(client)) {
        if (!second_opinion_judge(connection, (*response)->verify_leader->leader))
            return;
        client->deposed = client->current->number;
    }
    connection->abandoned = false;
    client_evacuate(connection, line_allowance(&connection->line));
    adopt(connection, !failure);
}

static bool needs_leader(const struct connection *connection) {
    const struct raftkv_client *client = connection->client;

    if (client->seeks_leader)
        return candidates_count(client) > 1;
    return second_opinion_is_wanted(client) || (connection->abandoned && client->current);
}

static void ask_for_leader(struct connection *connection) {
    if (connection->trial.leader)
        return;
    connection->trial.leader = connection_ask_for_leader(connection, take_leader);
    /* The time for the answer runs once the node has answered at all; see take_members(). */
    if (!connection->trial.is_accepted)
        call_set_deadline(connection->trial.leader, LOOP_NEVER);
    connection->trial.ask_at = loop_now() + QUESTION_INTERVAL_MS;
}

static bool all_others_have_failed(const struct connection *connection) {
    CANDIDATES_EACH (other, connection->client) {
        const struct connection *attempt = candidate_attempt(other);

        if (other->endpoint->origin != ORIGIN_NONE && other->failures == 0 &&
            !socket_addresses_equal(&other->address, &connection->peer) &&
            !(attempt && attempt->trial.is_overdue))
            return false;
    }
    return true;
}

/*
 * Whether the client may use this node's cluster. That is allowed for the known cluster, and for a
 * cluster that reports having replaced the known one, as after a restore. Any other cluster is
 * accepted only at an address that the user has chosen, and only when the known cluster cannot be
 * reached. Such a cluster is not accepted while the host name is being looked up, because the old
 * addresses may belong to somebody else by now.
 */
static bool is_acceptable(const struct connection *connection, const Raftkv__V1__Response *response,
                          const struct failure *failure) {
    const struct raftkv_client *client = connection->client;
    const struct candidate *candidate = candidate_of(connection);

    if (client->cluster_id == 0 || cluster_ids_have(&connection->replaces, client->cluster_id) ||
        (!failure && response->members->cluster_id == client->cluster_id))
        return true;
    return candidate && candidate->endpoint->origin >= ORIGIN_SAVED &&
           (needs_login(failure) || (!client->current && !candidate->endpoint->lookup &&
                                     all_others_have_failed(connection)));
}

static void take_members(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct connection *connection = data;
    struct failure foreign = {0};

    connection->trial.members = NULL;
    if (!connection->on_trial)
        return;
    if (!*response) {
        client_lost(connection, failure, false);
        return;
    }
    if (!failure && replaced_refuse(connection, (*response)->members->cluster_id))
        return;
    /* members_check() asks again after the login. */
    if (connection->needs_cluster_id)
        connection->members_at = 0;
    if (!is_acceptable(connection, *response, failure)) {
        failure_set(&foreign, ERROR_UNAVAILABLE, "%s is not known to be in the same cluster.",
                    connection->address);
        connection->stage = STAGE_CLUSTER;
        client_lost(connection, &foreign, false);
        return;
    }
    if (!failure)
        members_learn(connection, (*response)->members);
    if (connection->abandoned)
        connection->client->recovered_at = loop_now();
    connection->trial.is_accepted = true;
    if (connection->trial.leader)
        call_set_deadline(connection->trial.leader, loop_now() + LEADER_QUESTION_MS);
    if (needs_leader(connection))
        ask_for_leader(connection);
    else
        adopt(connection, connection->kept_until == 0);
}

static bool has_no_alternative(const struct connection *connection) {
    const struct raftkv_client *client = connection->client;
    const struct endpoint *endpoint = endpoints_find(client, connection->address);

    return endpoint && endpoint->origin == ORIGIN_GIVEN && !endpoint->lookup &&
           candidates_count(client) == 1 && !client->seeks_leader;
}

void trial_begin(struct connection *connection) {
    uint64_t now = loop_now();

    connection->on_trial = true;
    connection->trial = (struct trial){.started = now, .report_at = now + OVERDUE_MS};
    connection->needs_cluster_id = replaced_are_known(connection->client);
    if (!connection->needs_cluster_id && has_no_alternative(connection)) {
        connection->trial.awaits_handshake = true;
        return;
    }
    connection->trial.members = members_ask(connection, CALL_WITHOUT_TIMEOUT, take_members);
    if (needs_leader(connection))
        ask_for_leader(connection);
}

/* If the attempt is overdue, gives the waiting calls an error to report. The attempt continues. */
static void report_silence(struct connection *connection, uint64_t now) {
    struct trial *trial = &connection->trial;

    if (trial->report_at <= now) {
        client_attempt_is_overdue(connection,
                                  trial->is_overdue && connection_in_handshake(connection));
        connection_probe_machine(connection, true);
        trial->is_overdue = true;
        trial->report_at = now + HOPELESS_MS;
    }
    loop_wake(&connection->client->loop, trial->report_at);
}

void trials_turn(struct raftkv_client *client, uint64_t now) {
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        if (connection->trial.is_wanted)
            trial_begin(connection);
        if (connection->trial.awaits_handshake && !connection_in_handshake(connection))
            adopt(connection, true);
        else if (connection_is_attempt(connection) && !connection->trial.is_accepted)
            report_silence(connection, now);
    }
}

void trials_ask_again(struct raftkv_client *client, uint64_t now) {
    LIST_EACH (struct connection, connection, &client->connections, entry) {
        if (connection->trial.is_accepted &&
            loop_is_due(&client->loop, connection->trial.ask_at, now))
            ask_for_leader(connection);
    }
}
