/*
 * Caches the addresses of host names. All names are looked up in advance, while the client still
 * has a node, because a name server may fail together with that node. A failed lookup leaves the
 * cached addresses unchanged.
 */
#include <sys/epoll.h>

#include "library/nodes/nodes.h"

enum {
    /* The time from the end of one lookup to the start of the next. */
    SEARCHING_MS = 1000,
    UNRESOLVED_MS = 10 * 1000,
    RESOLVED_MS = 5 * 60 * 1000,

    /* How long connecting to an endpoint is delayed while its name is being looked up. */
    FIRST_GRACE_MS = 250,
    GRACE_MS = 50,
};

static void fail(struct endpoint *endpoint, enum connect_fault fault, const char *reason) {
    struct candidate *candidate = candidate_unresolved(endpoint);
    struct failure failure = {0};

    if (!candidate)
        return;
    candidate->tried = candidates_next_number(endpoint->client);
    failure_set(&failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint->address, reason);
    failure.fault = fault;
    client_dial_failed(candidate, STAGE_DIAL, &failure);
}

static void on_resolved(struct source *source, uint32_t) {
    struct endpoint *endpoint = container_of(source, struct endpoint, source);
    struct host_addresses found;

    if (lookup_is_inherited(endpoint->lookup)) {
        name_look_up(endpoint);
        return;
    }
    found = *lookup_result(endpoint->lookup);
    endpoint_stop_lookup(endpoint);
    endpoint->lookup_at = loop_now();
    if (found.error)
        fail(endpoint, resolver_fault(found.error), gai_strerror(found.error));
    else
        candidates_set_found(endpoint, &found);
}

void name_look_up(struct endpoint *endpoint) {
    int r;

    endpoint_stop_lookup(endpoint);
    endpoint->lookup_at = loop_now();
    endpoint->source.ready = on_resolved;
    r = lookup_new(endpoint->name, &endpoint->lookup, &endpoint->source.fd);
    if (r == 0)
        r = loop_add(&endpoint->client->loop, &endpoint->source, EPOLLIN);
    if (r == 0)
        return;
    endpoint_stop_lookup(endpoint);
    fail(endpoint, CONNECT_FAULT_NONE, strerror(-r));
}

static bool is_due(const struct endpoint *endpoint, bool is_searching, uint64_t now) {
    uint64_t interval = candidate_unresolved(endpoint) ? UNRESOLVED_MS : RESOLVED_MS;

    if (endpoint->lookup)
        return lookup_is_inherited(endpoint->lookup);
    return endpoint->lookup_at == 0 ||
           endpoint->lookup_at + (is_searching ? SEARCHING_MS : interval) <= now;
}

void names_refresh(struct raftkv_client *client, bool is_searching, uint64_t now) {
    if (!is_searching && now < client->names_at)
        return;
    client->names_at = now + SEARCHING_MS;
    LIST_EACH (struct endpoint, endpoint, &client->endpoints, entry) {
        if (!endpoint->name)
            continue;
        if (is_due(endpoint, is_searching, now))
            name_look_up(endpoint);
        else if (is_searching && endpoint->lookup && endpoint->lookup_at + OVERDUE_MS <= now)
            fail(endpoint, CONNECT_FAULT_NONE, "Name resolution timed out");
    }
}

uint64_t name_awaited_until(const struct endpoint *endpoint) {
    if (!endpoint->lookup)
        return 0;
    return endpoint->lookup_at + (endpoint->client->answered_at ? GRACE_MS : FIRST_GRACE_MS);
}
