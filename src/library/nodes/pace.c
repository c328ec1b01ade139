/*
 * pace: decides when another connection attempt may start while earlier ones are still unanswered.
 *
 * The kernel accepts connections both for a hung node and for a busy one with a long queue of
 * handshakes. Further attempts help to bypass a hung node, but they add to the load of a busy one.
 * So the delay grows with the number of unanswered attempts. It is shorter if the last node has
 * gone silent or lost its leader, and also if calls other than running watches are waiting.
 */
#include <sys/param.h>

#include "library/nodes/nodes.h"

/* The delay before a further attempt, in milliseconds: `first` after one unanswered attempt,
 * multiplied by `factor` for each further one, up to `max`. */
struct delay {
    uint32_t first, factor, max;
};

static const struct {
    struct delay other_address;
    struct delay same_address; /* worth trying, since a load balancer may choose another node */
} paces[] = {
    [PACE_PATIENT] = {{1000, 4, 8000}, {1500, 5, 30000}},
    [PACE_NORMAL] = {{250, 2, 500}, {400, 2, 4000}},
    [PACE_URGENT] = {{50, 1, 50}, {250, 1, 250}},
};

/* The delay before another attempt at the same member. It is long, because the new attempt joins
 * the same queue at that node. The attempt helps only if something between the client and the node
 * has lost the first connection. */
static const struct delay same_member = {30000, 2, 120000};

/* The delays after unanswered dials. They are short, because a dial that is not accepted puts no
 * load on a node. */
enum { FIRST_DIAL_MS = 250, FURTHER_DIAL_MS = 100 };

/* The delay after a silent node has turned out to be only busy. Such a node will probably fall
 * silent again, and so will the others. */
enum { AFTER_RECOVERY_MS = 8000 };

/* The head start of the other members over one that has fallen silent. Its old connection is being
 * tested again, and a new one would mostly add to the load of a slow node or line. */
enum { HEAD_START_MS = 1000 };

struct unanswered {
    size_t count;
    uint64_t since; /* when the newest of the attempts started */
};

static void add(struct unanswered *all, uint64_t since) {
    all->count++;
    all->since = MAX(all->since, since);
}

static void add_dials(struct unanswered *all, const struct candidate *candidate) {
    for (size_t i = 0; i < DIALS_MAX; i++)
        if (candidate->dials[i].done && !candidate->dials[i].is_overdue)
            add(all, candidate->dials[i].started);
}

static uint64_t after(const struct raftkv_client *client, uint64_t since, uint32_t delay) {
    return since ? since + delay * client->jitter_percent / 100 : 0;
}

static uint32_t grow(struct delay delay, size_t count) {
    uint32_t result = delay.first;

    for (size_t i = 1; i < count; i++)
        result = MIN(result * delay.factor, delay.max);
    return result;
}

uint64_t pace_next_attempt(const struct raftkv_client *client, enum pace pace) {
    const struct delay delay = paces[pace].other_address;
    struct unanswered dials = {0}, accepted = {0};
    uint64_t due = 0;

    if (client->seeks_leader && pace != PACE_URGENT)
        due = after(client, client->recovered_at, AFTER_RECOVERY_MS);
    CANDIDATES_EACH (candidate, client) {
        add_dials(&dials, candidate);
    }
    LIST_EACH (const struct connection, connection, &client->connections, entry) {
        if (connection_is_attempt(connection) && !connection->trial.lacks_leader)
            add(&accepted, MAX(connection->heard, connection->trial.started));
    }
    due = MAX(due, after(client, dials.since,
                         MIN(delay.first, dials.count > 1 ? FURTHER_DIAL_MS : FIRST_DIAL_MS)));
    return MAX(due, after(client, accepted.since, grow(delay, accepted.count)));
}

uint64_t pace_next_attempt_at(const struct candidate *candidate, enum pace pace) {
    const struct raftkv_client *client = candidate->endpoint->client;
    bool is_one_node = client->members ? candidates_have_member(client, &candidate->address)
                                       : client->current != NULL;
    struct unanswered all = {0};
    uint64_t earliest = 0;
    uint32_t delay;

    add_dials(&all, candidate);
    if (all.count == ATTEMPTS_MAX)
        return LOOP_NEVER;
    LIST_EACH (const struct connection, connection, &client->connections, entry) {
        if (!socket_addresses_equal(&connection->peer, &candidate->address))
            continue;
        if (is_one_node && connection == client->current)
            return LOOP_NEVER;
        if (connection_is_attempt(connection))
            add(&all, MAX(connection->trial.started, is_one_node ? connection->heard : 0));
        else if (connection->on_trial && is_one_node && candidates_count(client) > 1)
            earliest = connection->trial.started + HEAD_START_MS;
    }
    delay = grow(is_one_node ? same_member : paces[pace].same_address, all.count);
    if (all.count >= ATTEMPTS_MAX)
        delay = MAX(delay, OVERDUE_MS);
    return MAX(earliest, after(client, all.since, delay));
}
