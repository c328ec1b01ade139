#include "net/backpressure.h"

#include "base/journal.h"

enum { REVIEW_MS = 50, STALL_MS = 5000 };

bool backpressure_is_congested(const struct backpressure *backpressure) {
    return network_unsent(backpressure->network) >= backpressure->limit / 2;
}

static void disconnect(struct connection *connection) {
    if (connection->finishing)
        connection_close(connection);
    else
        connection->events->ended(connection, UV_ENOBUFS);
}

static void disconnect_stalled(struct backpressure *backpressure) {
    struct connection *connection = LIST_FIRST(&backpressure->network->connections), *next;
    size_t count = 0;

    for (; connection && backpressure_is_congested(backpressure); connection = next) {
        next = LIST_NEXT(connection, entry);
        if (connection_stalled_ms(connection) < backpressure->stall_ms)
            continue;
        disconnect(connection);
        count++;
    }
    if (count > 0)
        journal(LOG_WARNING,
                "Unread responses reached %zu bytes; disconnected %zu client(s) that had stopped "
                "reading.",
                backpressure->limit / 2, count);
}

static void review(struct deadline *deadline) {
    struct backpressure *backpressure = container_of(deadline, struct backpressure, review);
    struct connection *connection;

    disconnect_stalled(backpressure);
    if (backpressure_is_congested(backpressure)) {
        deadline_start(backpressure->network, deadline, REVIEW_MS);
        return;
    }
    LIST_FOREACH (connection, &backpressure->network->connections, entry) {
        connection_touch(connection);
    }
}

void backpressure_init(struct backpressure *backpressure, struct network *network, size_t limit) {
    *backpressure = (struct backpressure){
        .network = network, .limit = limit, .stall_ms = STALL_MS, .review.passed = review};
}

bool backpressure_allows(struct backpressure *backpressure, size_t unsent, size_t window) {
    if (network_unsent(backpressure->network) < backpressure->limit / 4)
        return unsent < window;
    if (!backpressure_is_congested(backpressure))
        return unsent == 0;
    if (!backpressure->review.active)
        deadline_start(backpressure->network, &backpressure->review, REVIEW_MS);
    return false;
}

static size_t unsent_of(const struct connection *connection) {
    return connection_pending(connection) + connection->owner_output;
}

void backpressure_enforce(struct backpressure *backpressure) {
    struct connection *connection, *largest = NULL;

    if (network_unsent(backpressure->network) <= backpressure->limit)
        return;
    LIST_FOREACH (connection, &backpressure->network->connections, entry) {
        if (!largest || unsent_of(connection) > unsent_of(largest))
            largest = connection;
    }
    if (!largest)
        return;
    journal(LOG_WARNING,
            "Unread responses exceeded %zu bytes; disconnected the client with the most (%zu "
            "bytes).",
            backpressure->limit, unsent_of(largest));
    disconnect(largest);
}
