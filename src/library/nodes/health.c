/*
 * Detects a node that has hung or is cut off from the cluster. Such a node keeps its connections
 * and accepts requests, but cannot confirm that it has a leader.
 *
 * The timeouts below are short enough for search.c to find another node within 3 s of the failure.
 * A slow line extends them (line.h). A leader that was replaced is left sooner (second_opinion.c).
 */
#include <sys/param.h>

#include "library/nodes/nodes.h"

enum {
    ANSWER_MS = 500,   /* a request triggers a leader check if unanswered for this long */
    SILENCE_MS = 1500, /* so does this much silence on a connection with only watches */
    /* A busy client nearly always has a few requests on their way. They hold up no check. */
    PACKET_SIZE = 1500,
};

static uint64_t count_acknowledged(const struct connection *connection) {
    return connection_tcp_info(connection).tcpi_bytes_acked;
}

/* Whether data is still moving on the connection. On a slow link or in a slow program, the leader
 * check waits behind that data, so its delay does not show that the node hangs. */
static bool is_transferring(const struct connection *connection, bool was_silent) {
    return connection_queued(connection, SIOCINQ) > 0 ||
           count_acknowledged(connection) > connection->acknowledged ||
           (!was_silent && connection->input.size > 0);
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
    if (!*response && (line_transfers_until(&connection->line) > connection->checked_at ||
                       is_transferring(connection, was_silent)))
        return;
    if (!failure || (!*response && has_served)) {
        if (client->current == connection && client->seeks_leader)
            trials_stop(client);
    } else if (was_silent || client->current != connection) {
        client_suspect(connection, failure);
    } else if (candidates_count(client) > 1) {
        /* The node answers, but has no leader. It keeps its calls until a better node is found. */
        client->seeks_leader = true;
        candidates_forget_failures(client);
    }
}

static void ask(struct connection *connection, uint64_t now) {
    connection->acknowledged = connection_queued(connection, SIOCOUTQ) > PACKET_SIZE
                                   ? count_acknowledged(connection)
                                   : UINT64_MAX;
    connection_ask_for_leader(connection, take_answer);
    connection->check_started = now;
    connection->check_due = false;
    connection_flush(connection);
}

/* Whether the node seems to have a leader again, so that the search for a better one could end. */
static bool has_recovered(const struct connection *connection) {
    const struct raftkv_client *client = connection->client;

    return client->seeks_leader && client->current == connection &&
           connection->served_at > connection->checked_at;
}

void connection_check(struct connection *connection, uint64_t now) {
    const struct raftkv_pending *oldest;
    uint64_t due, allowance = line_allowance(&connection->line);

    if (connection->abandoned || connection->on_trial || connection->check_started)
        return;
    oldest = calls_first(&connection->sent);
    if (!oldest && connection->blocked)
        oldest = calls_first(&connection->output);
    if (connection->check_due || has_recovered(connection))
        due = now;
    else if (oldest)
        due = MAX(oldest->sent_at, connection->checked_at) + ANSWER_MS + allowance;
    else if (!list_empty(&connection->watches))
        due = MAX(connection->heard, connection->checked_at) + SILENCE_MS + allowance;
    else
        return;
    if (loop_is_due(&connection->client->loop, due, now))
        ask(connection, now);
}
