/*
 * Logs in on each new connection. A password is not sent on a connection on which the node does not
 * accept passwords.
 *
 * 1. Without TLS, a probe comes first: a login with an empty user name and a dummy token. A node
 *    answers Unauthenticated if it accepts passwords on this connection, and PermissionDenied if
 *    not. Nodes that do not recognize a probe answer in the same way.
 * 2. The real login follows. Calls wait for it. If it is slow, calls that need no user are sent
 *    without waiting, because a login needs a leader, and `status` is most useful when there is no
 *    leader.
 * 3. If the node stops accepting the login, the client logs in again on the same connection.
 *
 * A client without a user probes before the first call that contains a password.
 */
#include <string.h>

#include "base/token.h"
#include "base/utf8.h"
#include "base/without_const.h"
#include "library/nodes/nodes.h"

enum {
    /* The longest pause after failed logins; each login costs a node about 100 ms. */
    LOGIN_PAUSE_MAX_MS = 1000,
    LOGIN_SLOW_MS = 1000,
};

/* ---- failures ---- */

/* Whether this error is final, because every other node would answer the login with it too. */
static bool is_refusal(enum error_code code) {
    return code == ERROR_UNAUTHENTICATED || code == ERROR_PERMISSION_DENIED ||
           code == ERROR_INVALID_ARGUMENT || code == ERROR_TOO_LARGE || code == ERROR_UNSUPPORTED;
}

/* Reports a failed login to the waiting calls that need it. If the login was refused, they fail.
 * After any other error, they keep waiting if there is time for another login, and report this
 * error if they time out. */
static void tell_waiting(struct raftkv_client *client, const struct failure *failure,
                         uint64_t retry_at) {
    LIST_EACH (struct raftkv_pending, call, &client->waiting, entry) {
        if (!client->user && !call->has_password)
            continue;
        call->reached_node = true;
        if (is_refusal(failure->code) || call->deadline <= retry_at + call->margin) {
            client_call_fail(call, failure);
        } else {
            free(call->reason);
            call->reason = xmemdup(failure, sizeof *failure);
        }
    }
}

/* Handles a failed login or probe. `answered` means that the failure is the node's answer, so the
 * connection still works. The connection then stays open until the calls in flight are answered. */
static void login_failed(struct connection *connection, const struct failure *failure,
                         bool answered) {
    struct raftkv_client *client = connection->client;
    uint64_t retry_at = loop_now() + backoff(++client->failed_logins, LOGIN_PAUSE_MAX_MS);

    if (answered || is_refusal(failure->code))
        tell_waiting(client, failure, retry_at);
    if (client->current == connection)
        client->attempt_at = retry_at;
    if (answered && is_refusal(failure->code))
        client_release(connection);
    else if (answered)
        client_keep(connection);
    else
        client_lost(connection, failure, false);
}

/* ---- logging in ---- */

/* Returns the timeout for a login. The timeout ends at the latest deadline of the waiting calls, so
 * that the node's error arrives in time to be reported. */
static uint32_t login_timeout(const struct raftkv_client *client) {
    uint64_t now = loop_now(), end = now + LOGIN_SLOW_MS;

    if (list_empty(&client->waiting))
        return client->timeout_ms;
    LIST_EACH (const struct raftkv_pending, call, &client->waiting, entry) {
        if (call->deadline > end)
            end = call->deadline;
    }
    return end - now < client->timeout_ms ? (uint32_t)(end - now) : client->timeout_ms;
}

static void authenticate(struct connection *connection, const char *user, const char *password,
                         call_taker take) {
    Raftkv__V1__AuthenticateRequest body;

    raftkv__v1__authenticate_request__init(&body);
    body.user = without_const(user);
    body.password = without_const(password);
    connection_ask(connection, REQUEST_OF(AUTHENTICATE, authenticate, &body),
                   login_timeout(connection->client),
                   (struct receiver){.take = take, .data = connection});
    connection->logs_in = true;
    connection->login_started = loop_now();
}

/* Whether the node has answered the login with Unauthenticated. The same error without a response
 * does not count: it means that the node has closed the connection, as a port that requires TLS
 * does. */
static bool credentials_are_wrong(const Raftkv__V1__Response *response,
                                  const struct failure *failure) {
    return response && failure && failure->code == ERROR_UNAUTHENTICATED;
}

static void take_login(void *data, Raftkv__V1__Response **response, const struct failure *failure) {
    struct connection *connection = data;

    connection->logs_in = false;
    if (failure) {
        login_failed(connection, failure, *response != NULL);
        return;
    }
    connection->login_id = connection->next_id;
    connection->client->failed_logins = 0;
    if (connection->client->current == connection)
        trials_note_login(connection);
}

/* If the password without its byte order mark, or the token without its padding, is refused, tries
 * it as it was given. Earlier releases of raftkvctl made those part of a new password. */
static void take_cleaned_login(void *data, Raftkv__V1__Response **response,
                               const struct failure *failure) {
    struct connection *connection = data;
    const struct raftkv_client *client = connection->client;

    if (credentials_are_wrong(*response, failure) && client->user)
        authenticate(connection, client->user, client->password, take_login);
    else
        take_login(data, response, failure);
}

static void send_login(struct connection *connection) {
    const struct raftkv_client *client = connection->client;
    const char *password = utf8_skip_bom(client->password);
    char token[TOKEN_LENGTH + 1];

    if (token_unpad(password, token))
        password = token;
    authenticate(connection, client->user, password,
                 strcmp(password, client->password) == 0 ? take_login : take_cleaned_login);
    explicit_bzero(token, sizeof token);
}

static void take_probe(void *data, Raftkv__V1__Response **response, const struct failure *failure) {
    struct connection *connection = data;

    connection->logs_in = false;
    if (failure && !credentials_are_wrong(*response, failure)) {
        login_failed(connection, failure, *response != NULL);
        return;
    }
    connection->accepts_passwords = true;
    if (connection->client->user)
        send_login(connection);
}

/* Sends the dummy login. Its password has the form of a token, because a node that does not
 * recognize the probe hashes the password, and that is cheap for a token. */
static void send_probe(struct connection *connection) {
    char dummy[TOKEN_LENGTH + 1] = TOKEN_PREFIX;

    memset(dummy + TOKEN_PREFIX_LENGTH, '0', TOKEN_DIGITS);
    authenticate(connection, "", dummy, take_probe);
}

void connection_log_in(struct connection *connection) {
    connection->accepts_passwords |= connection->tls != NULL;
    if (!connection->client->user || connection->logs_in || connection->login_id)
        return;
    if (connection->accepts_passwords)
        send_login(connection);
    else
        send_probe(connection);
}

/* ---- waiting calls ---- */

/* Returns a waiting call that needs no login and may be sent now, or NULL. Such calls first wait a
 * little for the login, so that they normally still report a wrong password. */
static struct raftkv_pending *next_public_call(struct connection *connection) {
    uint64_t started = connection->login_started;

    LIST_EACH (struct raftkv_pending, call, &connection->client->waiting, entry) {
        uint64_t quarter = (call->deadline - started) / 4;
        uint64_t due = started + (quarter < LOGIN_SLOW_MS ? quarter : LOGIN_SLOW_MS);

        if (!request_is_public(call->kind))
            continue;
        if (loop_is_due(&connection->client->loop, due, loop_now()))
            return call;
    }
    return NULL;
}

struct raftkv_pending *login_next_call(struct connection *connection) {
    struct raftkv_pending *call = calls_first(&connection->client->waiting);

    if (call && connection->login_is_outdated) {
        connection->login_is_outdated = false;
        connection->login_id = connection->members_at = 0;
        connection_log_in(connection);
    }
    if (call && call->has_password && !connection->accepts_passwords && !connection->logs_in)
        send_probe(connection);
    return connection->logs_in ? next_public_call(connection) : call;
}

void raftkv_client_set_user(struct raftkv_client *client, const char *user, const char *password) {
    if (client->password)
        explicit_bzero(client->password, strlen(client->password));
    free(client->password);
    free(client->user);
    client->user = user ? xstrdup(user) : NULL;
    client->password = user ? xstrdup(password ? password : "") : NULL;
    client_note_route_change(client);
}
