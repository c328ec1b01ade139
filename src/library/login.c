/* Logging in with a password: the first request on each connection, for which the others wait. */
#include <string.h>

#include "library/client.h"

enum { LOGIN_PAUSE_MS = 100 }; /* after one that failed: each costs a node about as much */

/* Whether every other node would answer the same. */
static bool is_refusal(enum error_code code) {
    return code == ERROR_UNAUTHENTICATED || code == ERROR_PERMISSION_DENIED ||
           code == ERROR_INVALID_ARGUMENT || code == ERROR_TOO_LARGE || code == ERROR_UNSUPPORTED;
}

static void fail_waiting(struct raftkv_client *client, const struct failure *failure) {
    struct raftkv_pending *call;

    while ((call = TAILQ_FIRST(&client->waiting))) {
        call->asked = true;
        call_fail(call, failure);
    }
}

static void take_answer(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct connection *connection = data;
    struct raftkv_client *client = connection->client;

    (void)response;
    connection->logs_in = false;
    if (!failure)
        return;
    if (is_refusal(failure->code))
        fail_waiting(client, failure);
    if (client->current == connection)
        client->dial_at = loop_now() + LOGIN_PAUSE_MS;
    client_lost(connection, failure, true);
}

void connection_log_in(struct connection *connection) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    struct raftkv_client *client = connection->client;
    Raftkv__V1__AuthenticateRequest body;
    struct raftkv_pending *call;

    if (!client->user)
        return;
    raftkv__v1__authenticate_request__init(&body);
    body.user = client->user;
    body.password = client->password;
    request.body_case = RAFTKV__V1__REQUEST__BODY_AUTHENTICATE;
    request.authenticate = &body;
    call = call_new(client, &request, client->timeout_ms,
                    (struct receiver){.take = take_answer, .data = connection});
    call->here = true;
    connection->logs_in = true;
    connection_send(connection, call);
}

void raftkv_client_set_user(struct raftkv_client *client, const char *user, const char *password) {
    if (client->password)
        explicit_bzero(client->password, strlen(client->password));
    free(client->password);
    free(client->user);
    client->user = user ? xstrdup(user) : NULL;
    client->password = user ? xstrdup(password ? password : "") : NULL;
}
