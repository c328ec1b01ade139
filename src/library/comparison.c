/*
 * comparison: looks for a faster node when the current one has grown slow.
 *
 * The measured round trip extends the deadlines of health.c, so a client would stay with a node
 * that grows slower and slower. A program's own busy time extends them too. So if the node is
 * later than its accepted round trip explains, the client tries the others. The node keeps its
 * calls meanwhile, and its round trip counts as accepted from then on.
 *
 * All lines may have grown slow, and the traffic of many clients may nearly fill them. So search.c
 * dials each address only once, and starts a handshake only where the dial has been quick.
 *
 * The delay may be one request's, so the node gets a leader check once another has won. health.c
 * must not take the TCP acknowledgement of that check for the progress of a frozen node.
 *
 * After a move, the old connection stays open as client->former; see session.c and search.c.
 */
#include <sys/param.h>

#include "library/client.h"

/* A line that guide/two-sites.md supports is no reason to move: a faster node may serve worse. */
enum { LATE_MS = 2000 };
enum { CHECK_SIZE_MAX = 64 }; /* the bytes of a leader check, with TLS */

void comparison_consider(struct connection *connection, uint64_t silent_at, uint64_t now) {
    struct raftkv_client *client = connection->client;
    struct line *line = &connection->line;

    if (line->review_at && now >= line->review_at) {
        line->accepted = 0;
        line->review_at = now + REVIEW_MS;
    }
    if (line->round_trip <= LATE_MS || line_allowance(line) == line_accepted_allowance(line) ||
        client->current != connection || client->seeks_leader || candidates_count(client) <= 1 ||
        !loop_is_due(&client->loop, line_transfers_until(line), now) ||
        !loop_is_due(&client->loop, silent_at + LATE_MS + line_accepted_allowance(line), now))
        return;
    line->accepted = line->round_trip;
    client->comparison_started = now;
    client->move_at = 0;
    client->seeks_leader = true;
    candidates_forget_failures(client);
    loop_wake(&client->loop, 0); /* to start the search */
}

bool comparison_has_tried(const struct candidate *candidate) {
    return candidate->compared &&
           candidate->compared == candidate->endpoint->client->comparison_started;
}

bool comparison_rejects_dial(const struct raftkv_client *client, uint64_t duration) {
    /* An attempt takes at least two round trips. */
    return client->comparison_started && 2 * duration > client->current->line.round_trip;
}

/* Whether a move could make a call fail, or would repeat a large request or response. */
static bool must_stay(const struct raftkv_client *client, const struct failure *leader_check) {
    const struct raftkv_pending *call;

    TAILQ_FOREACH (call, &client->current->sent, entry)
        if (fits_a_session(call->kind) && !call_may_retry(call, call->may_move))
            return true;
    return client->current->written > 0 || client->current->input.size > 0 ||
           line_transfers_until(&client->current->line) > loop_now() ||
           leader_check ||                          /* Unauthenticated does not prove a leader */
           (client->user && !client->current->tls); /* most nodes refuse a plain password */
}

static void take_answer(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct connection *connection = data;

    connection->uncounted = 0;
    if (*response && !failure && connection->client->current == connection &&
        connection->client->comparison_started) {
        connection->line.accepted = connection->line.round_trip;
        trials_stop(connection->client);
    }
}

bool comparison_holds_back(struct connection *winner, const struct failure *leader_check) {
    struct raftkv_client *client = winner->client;

    if (!client->comparison_started)
        return false;
    if (must_stay(client, leader_check)) {
        trials_stop(client);
        return true;
    }
    if (client->move_at == 0) {
        client->current->uncounted = CHECK_SIZE_MAX;
        connection_ask_for_leader(client->current, take_answer);
        client->move_at = loop_now() + LEADER_QUESTION_MS + line_allowance(&winner->line);
    }
    winner->trial.ask_at = MIN(winner->trial.ask_at, client->move_at);
    return loop_now() < client->move_at;
}

void comparison_turn(struct raftkv_client *client, uint64_t now) {
    uint64_t started = client->comparison_started, since = MAX(started, client->move_at);

    /* If the node stays silent, health.c ends the comparison and starts a full search. */
    if (started && client->current->heard > started &&
        loop_is_due(&client->loop,
                    since + MAX(client->current->line.round_trip, LEADER_QUESTION_MS), now))
        trials_stop(client);
}
