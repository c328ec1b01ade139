/*
 * Detects a node that has hung or is cut off from the cluster. Such a node keeps its connections
 * and accepts requests, but cannot confirm that it has a leader.
 *
 * The timeouts below are short enough for search.c to find another node within 3 s of the failure.
 * A slow line extends the time for the check (line.h), but the other nodes then compete with it.
 */
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/param.h>

#include "library/client.h"

enum {
    ANSWER_MS = 500,      /* a request triggers a leader check if unanswered for this long */
    SILENCE_MS = 1500,    /* so does this much silence on a connection with only watches */
    SEEK_AGAIN_MS = 3000, /* after a search for a good line that no other node has answered */
};

/* The bytes in the socket that are unread (SIOCINQ) or unacknowledged (SIOCOUTQ). */
static int queued(const struct connection *connection, unsigned long queue) {
    int size = 0;

    return ioctl(connection->source.fd, queue, &size) < 0 ? 0 : size;
}

/* Whether data is still moving on the connection. On a slow link or in a slow program, the leader
 * check waits behind that data, so its delay does not show that the node hangs. */
static bool is_transferring(const struct connection *connection, bool was_silent) {
    return queued(connection, SIOCINQ) > 0 ||
           queued(connection, SIOCOUTQ) < connection->unacknowledged ||
           (!was_silent && (connection->input.size > 0 || connection->unacknowledged > 0));
}

static void take_answer(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct connection *connection = data;
    struct raftkv_client *client = connection->client;
    bool was_silent = !*response && connection->heard <= connection->check_started;
    /* On a busy node, the check waits behind other calls. If one that needs a leader has succeeded
     * meanwhile, that proves as much as the check. */
    bool has_served = connection->served_at > connection->check_started;

    connection->check_started = 0;
    connection->checked_at = loop_now();
    if (connection->source.fd < 0)
        return;
    if (!*response && line_transfers_until(&connection->line) > connection->checked_at) {
        client_divert_renewals(connection);
        return;
    }
    if (!*response && is_transferring(connection, was_silent))
        return;
    if (leader_is_confirmed(failure) || (!*response && has_served)) {
        if (client->current == connection && client->seeks_leader && !client->seeks_good_line)
            trials_stop(client);
    } else if (was_silent || client->current != connection) {
        client_suspect(connection, failure);
    } else if (candidates_count(client) > 1) {
        /* The node answers, but has no leader. It keeps its calls until a better node is found. */
        client_end_competition(client);
        client->seeks_leader = true;
        candidates_forget_failures(client);
    }
}

/* The check starts as early as on a good line, so it also gets the allowance of the request. */
static void ask(struct connection *connection, uint64_t now) {
    uint64_t allowance = line_allowance(&connection->line);
    struct raftkv_pending *call;

    connection->unacknowledged = queued(connection, SIOCOUTQ);
    call = connection_ask_for_leader(connection, take_answer);
    call_set_deadline(call, call->deadline + allowance);
    connection->check_started = now;
    connection->check_due = false;
    connection_flush(connection);
    if (allowance > 0)
        loop_wake(&connection->client->loop, now + LEADER_QUESTION_MS);
}

/* Lets the other nodes compete with one on a slow line, once its leader check has taken longer than
 * a good line allows. The measured round trip may be this node's alone, or the program's own busy
 * time. If the others were tried recently, the node must also be silent for longer than its line
 * explains. A node that keeps serving calls is not slow: its check only waits behind them. */
static void seek_good_line(struct connection *connection, uint64_t now) {
    struct raftkv_client *client = connection->client;
    uint64_t due = MAX(connection->check_started, connection->served_at) + LEADER_QUESTION_MS;
    uint64_t late =
        MAX(connection->check_started, connection->heard) + connection->line.round_trip * 5 / 4;

    if (client->current != connection || (client->seeks_leader && !client->seeks_good_line) ||
        candidates_count(client) <= 1 || line_transfers_until(&connection->line) > now)
        return;
    due = MAX(due, client->seeks_good_line ? client->compare_at : MIN(client->compare_at, late));
    loop_wake(&client->loop, due);
    if (due > now)
        return;
    client->seeks_leader = client->seeks_good_line = true;
    client->compare_at = now + SEEK_AGAIN_MS;
    candidates_forget_failures(client);
}

void connection_check(struct connection *connection, uint64_t now) {
    const struct raftkv_pending *oldest;
    uint64_t due;

    if (!LIST_EMPTY(&connection->client->sessions) && line_is_held_up(&connection->line, now))
        client_divert_renewals(connection);
    if (connection->check_started && line_allowance(&connection->line) > 0)
        seek_good_line(connection, now);
    if (connection->abandoned || connection->on_trial || connection->check_started)
        return;
    oldest = TAILQ_FIRST(&connection->sent);
    if (!oldest && connection->blocked)
        oldest = TAILQ_FIRST(&connection->output);
    if (connection->check_due)
        due = now;
    else if (oldest)
        due = MAX(oldest->sent_at, connection->checked_at) + ANSWER_MS;
    else if (!TAILQ_EMPTY(&connection->watches))
        due = MAX(connection->heard, connection->checked_at) + SILENCE_MS;
    else
        return;
    if (due <= now)
        ask(connection, now);
    else
        loop_wake(&connection->client->loop, due);
}
