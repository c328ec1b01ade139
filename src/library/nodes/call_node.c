/* What a call's hooks may ask of the node that has the call. */
#include "library/nodes/nodes.h"

void call_tell_node(const struct raftkv_pending *call, const Raftkv__V1__Request *request) {
    if (call->connection && call->connection->source.fd >= 0)
        connection_ask(call->connection, request, call->client->timeout_ms,
                       (struct receiver){.take = call_ignore});
}

uint64_t call_allowance(const struct raftkv_pending *call) {
    return line_allowance(&call->connection->line);
}

void call_doubt_node(const struct raftkv_pending *call) {
    if (candidates_count(call->client) > 1)
        call->connection->check_due = true;
}

bool call_recheck_cluster(struct raftkv_pending *call) {
    struct failure failure = {0};

    if (!call->connection->in_no_cluster || !call->client->cluster_id)
        return false;
    failure_set(&failure, ERROR_UNAVAILABLE, "%s is not known to be in the same cluster.",
                call->connection->address);
    call->hooks->cancelled(call);
    client_release(call->connection);
    call_lost(call, &failure, false);
    return true;
}

void call_try_elsewhere(struct raftkv_pending *call, const struct failure *failure,
                        const char *leader_address) {
    if (leader_address)
        leader_follow(call->connection, leader_address);
    client_leave(call->connection);
    call_lost(call, failure, false);
}

size_t client_count_addresses(const struct raftkv_client *client) {
    return candidates_count(client);
}
