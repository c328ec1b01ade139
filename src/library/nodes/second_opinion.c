/*
 * second_opinion: leaves a silent leader as soon as the other members have replaced it.
 *
 * A client cannot tell a dead node from a line that loses packets, so health.c gives a node 1.5 s.
 * An election can be over long before that, and a slow line to the client never causes one.
 *
 * 1. If a request is late at a node that may be the leader, the client sends it a probe, which even
 *    a node without a leader answers at once.
 * 2. If the node stays silent, the client asks a second node to confirm a leader (search.c,
 *    trial.c). All calls stay where they are. During an election, the answer waits for the result.
 * 3. If the second node confirms a new leader, the client moves there. If it confirms the old one,
 *    or if the first node sends anything, the client closes the second connection.
 */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "library/nodes/nodes.h"

enum {
    WAIT_MS = 100, /* for the request, and again for the probe; two round trips are added to each */
    FRESH_MS = 5000, /* for how long a list of members shows who leads */
    /* After a needless question, so that the clients of a busy leader cause few handshakes. */
    PAUSE_MS = 10000,
};

/* ---- who leads ---- */

void second_opinion_learn(struct connection *connection,
                          const Raftkv__V1__MembersResponse *response) {
    struct known_leader *leader = &connection->leader;

    *leader = (struct known_leader){.seen_at = loop_now()};
    for (size_t i = 0; i < response->n_members; i++) {
        const Raftkv__V1__Member *member = response->members[i];

        if (!member->leader)
            continue;
        snprintf(leader->name, sizeof leader->name, "%s", member->name);
        snprintf(leader->address, sizeof leader->address, "%s", member->client_address);
    }
}

static bool is_leader_of(const struct connection *connection, const struct candidate *candidate) {
    return strcmp(candidate->endpoint->address, connection->leader.address) == 0;
}

/* An address that is no member's, such as 127.0.0.1, may lead to any of them. */
static bool may_lead(const struct connection *connection) {
    CANDIDATES_EACH (candidate, connection->client) {
        if (socket_addresses_equal(&candidate->address, &connection->peer) &&
            is_leader_of(connection, candidate))
            return true;
    }
    return *connection->leader.name &&
           !candidates_have_member(connection->client, &connection->peer);
}

/* ---- the first node ---- */

/* Whether the node has sent nothing since the probe. The program may be too busy to read. */
static bool is_silent(const struct connection *connection) {
    return connection->received == connection->second_opinion.received &&
           connection_queued(connection, SIOCINQ) == 0;
}

static void dismiss(struct connection *connection) {
    connection->second_opinion.probed_at = loop_now() + PAUSE_MS;
    trials_stop(connection->client);
}

static void probe(struct connection *connection, uint64_t now) {
    connection->second_opinion = (struct second_opinion){
        .state = OPINION_PROBING, .probed_at = now, .received = connection->received};
    members_ask(connection, LEADER_QUESTION_MS, call_ignore);
    connection_flush(connection);
}

static void end_probe(struct connection *connection) {
    connection->second_opinion.state = is_silent(connection) ? OPINION_WANTED : OPINION_NONE;
    candidates_forget_failures(connection->client);
}

void second_opinion_turn(struct raftkv_client *client, uint64_t now) {
    struct connection *connection = client->current;
    const struct raftkv_pending *oldest;
    struct second_opinion *opinion;
    uint64_t wait;

    if (!connection || client->seeks_leader)
        return;
    opinion = &connection->second_opinion;
    oldest = calls_first(&connection->sent) ?: calls_first(&connection->output);
    wait = WAIT_MS + 2 * connection->line.round_trip;
    if (opinion->state == OPINION_WANTED && !is_silent(connection))
        dismiss(connection);
    if (opinion->state == OPINION_NONE && oldest && oldest->sent_at > opinion->probed_at &&
        !connection->logs_in && line_transfers_until(&connection->line) <= now &&
        loop_is_due(&client->loop, MAX(oldest->sent_at, connection->heard) + wait, now) &&
        candidates_count(client) > 1 && may_lead(connection))
        probe(connection, now);
    if (opinion->state == OPINION_PROBING &&
        loop_is_due(&client->loop, opinion->probed_at + wait, now))
        end_probe(connection);
}

/* ---- the second node ---- */

bool second_opinion_is_wanted(const struct raftkv_client *client) {
    return client->current && !client->seeks_leader &&
           client->current->second_opinion.state == OPINION_WANTED;
}

bool second_opinion_excludes(const struct candidate *candidate) {
    const struct raftkv_client *client = candidate->endpoint->client;

    if (!second_opinion_is_wanted(client))
        return false;
    LIST_EACH (const struct connection, connection, &client->connections, entry) {
        if (connection->trial.is_accepted)
            return true;
    }
    return is_leader_of(client->current, candidate);
}

bool second_opinion_judge(const struct connection *second, const char *leader) {
    struct connection *first = second->client->current;
    /* While a client is idle, leadership may move for other reasons. Then only a change since the
     * second node's own list counts. */
    const bool is_fresh = first->leader.seen_at + FRESH_MS > first->second_opinion.probed_at;
    const char *former = is_fresh ? first->leader.name : second->leader.name;

    if (strcmp(leader, former) != 0 && is_silent(first))
        return true;
    dismiss(first);
    return false;
}
