/* probe: finds out a node's protocol version before the client sends a request with an option that
 * older nodes would ignore (proto/versions.h). Requests without such options never wait for the
 * probe. */
#include "base/limits.h"
#include "library/client.h"

enum { TRIAL_TIMEOUT_MS = 1000, REDIAL_DELAY_MS = 100 };

static void conclude(struct connection *connection, uint32_t protocol) {
    struct raftkv_client *client = connection->client;
    struct raftkv_pending *call, *next;

    connection->probing = false;
    connection->protocol = protocol;
    if (client->current != connection)
        return;
    for (call = TAILQ_FIRST(&client->waiting); call; call = next) {
        struct failure failure;

        next = TAILQ_NEXT(call, entry);
        if (call->option.protocol <= protocol || call_fall_back(call))
            continue;
        request_option_refuse(call->option, &failure);
        call->reached_node = true;
        client_call_fail(call, &failure);
    }
}

/* Abandons the connection after a failed probe. Writes in flight still get their answers on it. */
static void try_another_connection(struct connection *connection, const struct failure *failure) {
    struct raftkv_client *client = connection->client;

    if (client->current != connection)
        return;
    client->unreachable = *failure;
    client->attempt_at = loop_now() + REDIAL_DELAY_MS;
    client_abandon(connection, failure);
}

/* Ends the probe of a node that has version 3 but no leader. Its next leader may be older, so only
 * the calls that the node answers itself are sent. The others are retried, with a new probe. */
static void conclude_without_leader(struct connection *connection, const struct failure *failure) {
    struct raftkv_pending *call, *next;

    conclude(connection, PROTOCOL_V3);
    connection->protocol = PROTOCOL_MIN;
    if (connection->client->current != connection)
        return;
    for (call = TAILQ_FIRST(&connection->client->waiting); call; call = next) {
        next = TAILQ_NEXT(call, entry);
        if (call->needs_leader)
            call_lost(call, failure, true);
        else if (call->option.protocol > 0)
            connection_send_call(connection, call);
    }
    client_leave(connection);
}

static void take_trial(void *data, Raftkv__V1__Response **response, const struct failure *failure) {
    if (!*response)
        try_another_connection(data, failure);
    else if (failure && failure->code == ERROR_UNSUPPORTED)
        conclude(data, PROTOCOL_MIN);
    else if (!failure || needs_login(failure))
        conclude(data, PROTOCOL_V3);
    else
        conclude_without_leader(data, failure);
}

/* Sends a read-only transaction to distinguish protocol versions 1 and 3, because nodes of those
 * versions do not report a version number. The transaction also reveals a leader of version 1, to
 * which a node of version 3 would forward any option. */
static void send_trial(struct connection *connection) {
    Raftkv__V1__TransactionRequest body = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__Compare compare = RAFTKV__V1__COMPARE__INIT, *compares = &compare;
    uint8_t key[] = "raftkv-version-probe";

    compare.key = (ProtobufCBinaryData){.data = key, .len = sizeof key - 1};
    compare.target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    body.compares = &compares;
    body.n_compares = 1;
    connection_ask(connection, REQUEST_OF(TRANSACTION, transaction, &body), TRIAL_TIMEOUT_MS,
                   (struct receiver){.take = take_trial, .data = connection});
}

static void take_status(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    /* A node that requires a login for the status has at least version 6. Such nodes check the
     * options of requests themselves. */
    if (needs_login(failure) && *response)
        conclude(data, PROTOCOL_V6);
    else if (failure)
        try_another_connection(data, failure);
    else if ((*response)->status->protocol > 0)
        conclude(data, (*response)->status->protocol);
    else
        send_trial(data);
}

bool probe_permits(struct connection *connection, const struct raftkv_pending *call) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;

    if (call->option.protocol <= connection->protocol)
        return true;
    if (connection->probing)
        return false;
    connection->probing = true;
    connection_ask(connection, REQUEST_OF(STATUS, status, &body), connection->client->timeout_ms,
                   (struct receiver){.take = take_status, .data = connection});
    return false;
}
