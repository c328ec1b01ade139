/*
 * Learns the client addresses of the members, so that a client keeps working when the nodes that it
 * was given are gone. The request for the members is sent only along with other traffic, so an idle
 * client sends nothing.
 *
 * When the cluster id has changed, the client's watches end. They cannot safely resume, because a
 * node cannot tell which cluster a revision is from.
 */
#include <string.h>

#include "base/address.h"
#include "cluster/saved_endpoints.h"
#include "library/nodes/nodes.h"

enum { INTERVAL_MS = 1000, QUESTION_MS = 2000 };

static char *list_addresses(const Raftkv__V1__MembersResponse *response, bool loopback) {
    char *list = NULL;

    for (size_t i = 0; i < response->n_members; i++) {
        const char *address = response->members[i]->client_address;

        if (!response->members[i]->reserved && address_valid(address) &&
            address_is_loopback(address) == loopback)
            endpoint_list_add(&list, address);
    }
    return list;
}

/* Returns the members' client addresses as a list of endpoints. Loopback addresses are used only if
 * there are no others, because they lead to a different node on each machine. */
char *members_list_addresses(const Raftkv__V1__MembersResponse *response) {
    return list_addresses(response, false) ?: list_addresses(response, true);
}

/* Handles a change of the cluster's ID. The watches must fail. Otherwise they would resume at a
 * revision of the old cluster, which the new cluster accepts once its own revision has reached that
 * number. */
static void change_cluster(struct connection *connection, uint64_t cluster_id) {
    struct failure failure = {0};

    failure_set(&failure, ERROR_COMPACTED,
                "The cluster at %s was restored or replaced, so the watch cannot resume; list the "
                "keys again.",
                connection->address);
    client_fail_watches(connection->client, &failure);
    connection->client->was_restored = true;
    if (connection->client->cluster_id)
        connection->client->cluster_id = cluster_id;
    connection->client->configuration_index = 0;
}

void members_learn(struct connection *connection, const Raftkv__V1__MembersResponse *response) {
    struct raftkv_client *client = connection->client;
    _cleanup_free_ char *list = members_list_addresses(response);
    bool is_behind = response->cluster_id == client->cluster_id &&
                     response->configuration_index < client->configuration_index;

    connection->members_at = loop_now() + INTERVAL_MS;
    second_opinion_learn(connection, response);
    connection->in_no_cluster = response->cluster_id == 0 && response->n_members == 0;
    if (client->last_cluster_id && response->cluster_id &&
        response->cluster_id != client->last_cluster_id)
        change_cluster(connection, response->cluster_id);
    client->last_cluster_id = response->cluster_id ?: client->last_cluster_id;
    if (!client->follow_members || !list || response->cluster_id == 0 ||
        (is_behind && connection->on_trial))
        return;
    client->cluster_id = response->cluster_id;
    client->configuration_index = response->configuration_index;
    if (client->members && strcmp(list, client->members) == 0)
        return;
    free(client->members);
    client->members = TAKE(list);
    endpoints_refresh(client);
    client_note_route_change(client);
}

static void take_members(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct connection *connection = data;

    connection->members_heard = connection->heard;
    connection->members_at = needs_login(failure) ? LOOP_NEVER : loop_now() + INTERVAL_MS;
    /* If the node requires a login, send the waiting calls without knowing the cluster's ID. The
     * node refuses them for the lack of a login too, and they should report that error. */
    if (needs_login(failure))
        connection->needs_cluster_id = false;
    if (failure && connection->needs_cluster_id)
        client_lost(connection, failure, false);
    if (failure || replaced_refuse(connection, (*response)->members->cluster_id))
        return;
    if (connection->client->current == connection)
        members_learn(connection, (*response)->members);
}

struct raftkv_pending *members_ask(struct connection *connection, uint32_t timeout_ms,
                                   call_taker take) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;

    body.stale = true;
    return connection_ask(connection, REQUEST_OF(MEMBERS, members, &body), timeout_ms,
                          (struct receiver){.take = take, .data = connection});
}

void members_check(struct connection *connection) {
    const struct raftkv_client *client = connection->client;
    /* Answers to this function's own requests do not count as traffic. Otherwise health.c would
     * never find a watch silent. */
    bool is_busy = !list_empty(&client->waiting) || (!list_empty(&connection->watches) &&
                                                     connection->heard > connection->members_heard);
    bool is_wanted = client->follow_members || connection->needs_cluster_id ||
                     (client->detects_restores && connection->cluster_id == 0);

    if (!is_wanted || !is_busy || connection->logs_in || connection->members_at > loop_now())
        return;
    connection->members_at = LOOP_NEVER;
    members_ask(connection, QUESTION_MS, take_members);
}
