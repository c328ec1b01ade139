/*
 * proto/raftkv.proto describes the frames on the client port. While a request is incomplete, the
 * node allocates memory only for the bytes that have arrived. If it cannot decode a frame, it sends
 * a response with id 0, and closes the connection.
 */
#include "api/native/client_session.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "net/caller.h"
#include "net/recheck.h"
#include "proto/before_login.h"
#include "proto/proxy_greeting.h"
#include "proto/receipts.h"
#include "proto/requests.h"
#include "service/auth/callers.h"
#include "service/position.h"
#include "service/watch/watcher.h"

enum {
    GRACE_MS = 5000, /* for the requests in flight of a client that is no longer trusted */
    TURN_WATCH_KEYS_MAX = 2048, /* indexed for one connection before others get their turn */
};

struct client_request {
    LIST_ENTRY(client_request) entry; /* of session->requests */
    struct client_session *session;   /* NULL: the client is gone */
    struct call *call;                /* NULL while service_handle_for() runs */
    Raftkv__V1__Request__BodyCase body;
};

struct guest {
    TAILQ_ENTRY(guest) entry;
    struct client_session *session;
    struct deadline deadline; /* active until it has sent its request */
};

static bool nothing_happened(const struct client_session *session) {
    const struct client_request *request;

    LIST_FOREACH(request, &session->requests, entry) {
        if (!port_slot_is_refused(&session->slot) || !precedes_login(request->body))
            return false;
    }
    return true;
}

/* The message must stay as long as the error. */
static Raftkv__V1__Error rejection(const struct client_session *session, enum error_code code,
                                   const char *message) {
    Raftkv__V1__Error error;

    raftkv__v1__error__init(&error);
    error.code = (Raftkv__V1__ErrorCode)code;
    error.message = without_const(message);
    error.nothing_happened = nothing_happened(session);
    return error;
}

/* Requests that the service is just being handed are cancelled when it returns. */
static void cancel_requests(struct client_session *session) {
    struct client_request *request;

    while ((request = LIST_FIRST(&session->requests))) {
        LIST_REMOVE(request, entry);
        request->session = NULL;
        if (!request->call)
            continue;
        service_cancel(session->sessions->service, request->call);
        free(request);
    }
    session->in_flight = 0;
}

static void end(struct client_session *session) {
    if (session->ended)
        return;
    session->ended = true;
    deadline_stop(&session->grace);
    if (session->guest)
        deadline_stop(&session->guest->deadline);
    LIST_REMOVE(session, entry);
    if (LIST_EMPTY(&session->sessions->open))
        deadline_stop(&session->sessions->search_for_dead);
    session->watcher = watcher_free(session->watcher);
    cancel_requests(session);
}

void client_session_close(struct client_session *session) {
    end(session);
    connection_close(&session->connection);
}

void client_session_reject(struct client_session *session, enum error_code code,
                           const char *message) {
    Raftkv__V1__Error error = rejection(session, code, message);

    connection_send(&session->connection, &RESPONSE_OF_ERROR(&error)->base);
    end(session);
    connection_finish(&session->connection);
}

/* Does not wait until the client has read the error, which may get lost. */
static void reject_at_once(struct client_session *session, enum error_code code,
                           const char *message) {
    Raftkv__V1__Error error = rejection(session, code, message);
    _cleanup_free_ uint8_t *frame = NULL;
    uv_buf_t buffer;
    size_t size;

    if (connection_wants_tls(&session->connection) || session->identified) {
        client_session_close(session);
        return;
    }
    frame = pack(&RESPONSE_OF_ERROR(&error)->base, FRAME_HEADER_SIZE, &size);
    frame_put_header(FRAME_PLAIN, frame, size);
    buffer = uv_buf_init((char *)frame, (unsigned)(FRAME_HEADER_SIZE + size));
    uv_try_write((uv_stream_t *)&session->connection.tcp, &buffer, 1);
    client_session_close(session);
}

static bool may_write(const struct client_request *request) {
    const struct request_kind *kind = request_kind(request->body);

    return kind && (kind->flags & REQUEST_WRITES);
}

static bool has_write_in_flight(const struct client_session *session) {
    const struct client_request *request;

    LIST_FOREACH(request, &session->requests, entry) {
        if (may_write(request))
            return true;
    }
    return false;
}

void client_session_turn_away(struct port_slot *slot) {
    struct client_session *session = container_of(slot, struct client_session, slot);
    const struct port *port = &session->sessions->port;
    char text[160];

    if (session->ended) {
        if (slot->admission == PORT_OVERRUN)
            client_session_close(session);
        return;
    }
    /* Clients take Busy to mean that their last request had no effect, and repeat it. */
    if (has_write_in_flight(session)) {
        client_session_close(session);
        return;
    }
    snprintf(text, sizeof text, "This node has reached its limit of %u client connections%s.%s",
             port->max_connections,
             port->connections < port->max_connections ? ", except for those reserved for others" : "",
             nothing_happened(session) ? " Nothing happened." : "");
    if (slot->admission == PORT_OVERRUN)
        reject_at_once(session, ERROR_BUSY, text);
    else
        client_session_reject(session, ERROR_BUSY, text);
}

void client_session_drain(struct client_session *session) {
    if (session->in_flight == 0)
        client_session_reject(session, ERROR_UNAVAILABLE,
                              "This node is stopping; unanswered requests had no effect.");
}

static void send_response(struct client_session *session, const Raftkv__V1__Response *response) {
    const struct cluster_ids *replaced = service_replaced_clusters(session->sessions->service);
    Raftkv__V1__Response extended;

    if (replaced->count > 0 && !session->knows_replaced) {
        session->knows_replaced = true;
        extended = *response;
        extended.replaced_clusters = without_const(replaced->ids);
        extended.n_replaced_clusters = replaced->count;
        response = &extended;
    }
    connection_send(&session->connection, &response->base);
}

/* ---- guests ---- */

static void forget_guest(struct client_session *session) {
    if (!session->guest)
        return;
    deadline_stop(&session->guest->deadline);
    TAILQ_REMOVE(&session->sessions->guests, session->guest, entry);
    session->sessions->guest_count--;
    free(TAKE(session->guest));
}

/* A real guest sends its request together with the end of the handshake, so it is never idle. */
static bool make_room_for_guest(struct client_sessions *sessions) {
    struct guest *guest;

    if (sessions->guest_count < MIN(GUESTS_MAX, sessions->port.max_connections / 4 + 1))
        return true;
    TAILQ_FOREACH(guest, &sessions->guests, entry) {
        struct client_session *idle = guest->session;

        if (idle->in_flight > 0)
            continue;
        forget_guest(idle);
        client_session_close(idle);
        return true;
    }
    return false;
}

static void on_guest_silent(struct deadline *deadline) {
    client_session_reject(container_of(deadline, struct guest, deadline)->session,
                          ERROR_TIMEOUT, "No token was presented in time; nothing happened.");
}

static void on_guest(struct connection *connection) {
    struct client_session *session = container_of(connection, struct client_session, connection);

    if (!make_room_for_guest(session->sessions)) {
        client_session_reject(session, ERROR_BUSY,
                              "Too many tokens are being presented at once; nothing happened.");
        return;
    }
    session->asker.guest = true;
    connection->reader.frame_max = GUEST_FRAME_SIZE_MAX;
    session->guest = xmalloc(sizeof *session->guest);
    *session->guest = (struct guest){.session = session, .deadline.passed = on_guest_silent};
    TAILQ_INSERT_TAIL(&session->sessions->guests, session->guest, entry);
    session->sessions->guest_count++;
    deadline_start(connection->network, &session->guest->deadline, GUEST_TIMEOUT_MS);
}

/* Rejects the session unless this is the guest's first request, and has a token. */
static bool accept_guest_request(struct client_session *session,
                                 const Raftkv__V1__Request *request) {
    deadline_stop(&session->guest->deadline);
    if (session->in_flight == 0 && request_has_proof(request))
        return true;
    client_session_reject(session, ERROR_UNAUTHENTICATED,
                          "This connection can only present one token of an invitation.");
    return false;
}

/* After its one response. It is evicted last, so that it can still read that. */
static void dismiss_guest(struct client_session *session) {
    TAILQ_REMOVE(&session->sessions->guests, session->guest, entry);
    TAILQ_INSERT_TAIL(&session->sessions->guests, session->guest, entry);
    end(session);
    connection_finish(&session->connection);
}

/* ---- requests and answers ---- */

static bool has_room(struct client_session *session, size_t window) {
    return backpressure_allows(&session->sessions->port.backpressure,
                               connection_pending(&session->connection), window);
}

static bool takes_responses(struct flow *flow) {
    return has_room(container_of(flow, struct client_session, flow), CLIENT_OUTPUT_MAX);
}

static void on_flow_resumed(struct flow *flow) {
    connection_touch(&container_of(flow, struct client_session, flow)->connection);
}

/* A client that has read all its responses may always send requests: most responses are small. */
static bool has_too_much(struct client_session *session) {
    return session->grace.active || session->in_flight >= session->sessions->max_in_flight ||
           flow_is_backed_up(&session->flow) || session->watch_keys >= TURN_WATCH_KEYS_MAX ||
           (connection_pending(&session->connection) > 0 && !has_room(session, CLIENT_OUTPUT_MAX));
}

/* ---- who asks ---- */

static void complain_of(struct client_session *session, const char *reason) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLIENT_REFUSED);
    char address[64];

    connection_describe(&session->connection, address, sizeof address);
    journal_field(&event, "RAFTKV_PEER=%s", address);
    complain(&session->sessions->complaints, uv_now(session->sessions->port.network.loop), &event,
             "Closed a connection from %s to the client port: %s.", address, reason);
}

static void on_revoked(struct service_client *client) {
    connection_distrust(&container_of(client, struct client_session, client)->connection,
                        REVOKED_CLIENT_REASON);
}

/* Once the first request is there; with TLS a certificate came before it. */
static void identify(struct client_session *session) {
    struct asker *asker = &session->asker;

    session->identified = true;
    connection_describe(&session->connection, asker->address, sizeof asker->address);
    asker->unencrypted = caller_is_exposed(&session->connection);
    asker->exposed = asker->unencrypted && !session->sessions->plain_passwords;
    asker->status_rule = (uint8_t)session->sessions->status_rule;
    asker->outsider = caller_is_outsider(&session->connection);
    asker->objection = caller_objection(&session->connection);
    snprintf(asker->user, sizeof asker->user, "%s", caller_user(&session->connection));
    asker->certificate = caller_certificate_id(&session->connection);
    session->client.on_revoked = on_revoked;
    service_client_certified(session->sessions->service, &session->client, asker,
                             caller_certificate(&session->connection));
}

static void describe(struct service_client *client, struct client_description *ret) {
    const struct client_session *session = container_of(client, struct client_session, client);

    ret->interface = "TCP";
    caller_address(&session->connection, ret->address, sizeof ret->address);
    ret->received = session->connection.received;
    ret->sent = session->connection.sent;
    ret->asker = session->asker;
}

/* What comes from now on is asked by the user who has said who he is. */
static void take_user(struct client_session *session,
                      const Raftkv__V1__AuthenticateResponse *response) {
    struct asker *asker = &session->asker;

    snprintf(asker->user, sizeof asker->user, "%s", response->user);
    asker->password_revision = response->password_revision;
    if (session->watcher)
        watcher_set_asker(session->watcher, &session->asker);
}

/* Whether a login may yet replace the user of the certificate. */
static bool may_log_in(const struct client_session *session, Raftkv__V1__Request__BodyCase body) {
    const struct client_request *request;

    if (!session->asker.user[0] || session->asker.password_revision != 0)
        return false;
    LIST_FOREACH(request, &session->requests, entry) {
        if (request->body == RAFTKV__V1__REQUEST__BODY_AUTHENTICATE)
            return true;
    }
    return precedes_login(body);
}

/* Returns false if the session must be turned away. */
static bool claim_slot(struct client_session *session, Raftkv__V1__Request__BodyCase body) {
    const struct service *service = session->sessions->service;

    return session->slot.admission != PORT_CANDIDATE || session->guest ||
           may_log_in(session, body) ||
           port_claim(&session->sessions->port, &session->slot,
                      (struct port_claimant){callers_claimant(service, &session->asker),
                                             callers_administer(service, &session->asker)});
}

static void on_reply(void *data, const Raftkv__V1__Response *response) {
    struct client_request *request = data;
    struct client_session *session = request->session;

    if (session) {
        struct client_sessions *all = session->sessions;
        bool logged_in = response->body_case == RAFTKV__V1__RESPONSE__BODY_AUTHENTICATE;

        LIST_REMOVE(request, entry);
        session->in_flight--;
        if (logged_in)
            take_user(session, response->authenticate);
        if (logged_in && !claim_slot(session, request->body))
            client_session_turn_away(&session->slot);
        else
            send_response(session, response);
        connection_hurry(&session->connection, may_write(request));
        backpressure_enforce(&all->port.backpressure);
        if (session->guest && !session->ended)
            dismiss_guest(session);
        if (all->draining && !session->ended)
            client_session_drain(session);
    }
    free(request);
}

static void on_progress(void *data, const Raftkv__V1__Response *response) {
    struct client_request *request = data;

    /* Who does not read what comes is told no more than the answer. */
    if (request->session && connection_pending(&request->session->connection) < CLIENT_OUTPUT_MAX)
        send_response(request->session, response);
}

static void handle(struct client_session *session, Raftkv__V1__Request *message) {
    struct service *service = session->sessions->service;
    struct client_request *request = xmalloc(sizeof *request);
    struct call *call;

    *request = (struct client_request){.session = session, .body = message->body_case};
    LIST_INSERT_HEAD(&session->requests, request, entry);
    session->in_flight++;
    call = service_handle_for(service, message,
                              &(struct service_caller){
                                  .door = "TCP",
                                  .asker = session->asker,
                                  .client = &session->client,
                                  .flow = &session->flow,
                                  .reply = on_reply,
                                  .progress = on_progress,
                                  .data = request,
                              });
    if (!call)
        return; /* answered, and freed by on_reply() */
    request->call = call;
    if (!request->session) {
        service_cancel(service, call);
        free(request);
    }
}

/* ---- watches ---- */

static void on_watch_answer(void *data, const Raftkv__V1__Response *response) {
    struct client_session *session = data;

    send_response(session, response);
}

static bool takes_changes(void *data) {
    return has_room(data, WATCH_ANSWER_BYTES);
}

static void handle_watch(struct client_session *session, Raftkv__V1__Request *message) {
    if (!session->watcher)
        session->watcher = watcher_new(session->sessions->service, &(struct watcher_options){
                                                                       .asker = session->asker,
                                                                       .client = &session->client,
                                                                       .send = on_watch_answer,
                                                                       .takes = takes_changes,
                                                                       .data = session,
                                                                   });
    if (message->body_case == RAFTKV__V1__REQUEST__BODY_WATCH)
        session->watch_keys += message->watch->n_keys + message->watch->n_ranges;
    connection_touch(&session->connection);
    watcher_handle(session->watcher, message);
}

/* A body that is missing is refused as that of any request. */
static bool is_about_watches(const Raftkv__V1__Request *message) {
    return message->watch && (message->body_case == RAFTKV__V1__REQUEST__BODY_WATCH ||
                              message->body_case == RAFTKV__V1__REQUEST__BODY_UNWATCH ||
                              message->body_case == RAFTKV__V1__REQUEST__BODY_WATCH_PROGRESS);
}

/* ---- frames ---- */

/* Passes a connection with HTTP on. That starts with the name of a method, or with the greeting of
 * a proxy, whereas a frame starts with 0. */
static void on_first_input(struct connection *connection, struct bytes input) {
    struct client_session *session = container_of(connection, struct client_session, connection);
    const struct client_sessions *all = session->sessions;
    const uint8_t first = input.data[0];
    const char *objection = caller_objection(connection);
    _cleanup_free_ char *reason = NULL, *message = NULL;

    if (!all->http_successor || (first != PROXY_GREETING && (first < 'A' || first > 'Z')))
        return;
    if (caller_is_known(connection)) {
        all->http_successor(all->http_successor_data, connection, &session->slot, input);
        client_session_close(session);
        return;
    }
    objection = objection ?: "the client has no certificate";
    reason = xasprintf("the other side speaks HTTP, but %s. Such clients need the etcd port of "
                       "ListenEtcd=", objection);
    complain_of(session, reason);
    message = xasprintf("This port does not serve etcd's API, because %s.", objection);
    client_session_reject(session, ERROR_UNAUTHENTICATED, message);
}

static void on_frame(struct connection *connection, const uint8_t *data, size_t size) {
    struct client_session *session = container_of(connection, struct client_session, connection);
    ProtobufCMessage *message;
    const char *reason;
    int r;

    if (size == 0) {
        client_session_reject(session, ERROR_INVALID_ARGUMENT, "The frame is empty.");
        return;
    }
    r = unpack(&raftkv__v1__request__descriptor, data, size, &unpack_client_limits, &message,
               &reason);
    if (r < 0) {
        client_session_reject(session, r == -EMSGSIZE ? ERROR_TOO_LARGE : ERROR_INVALID_ARGUMENT,
                              reason);
        return;
    }
    if (session->guest && !accept_guest_request(session, (Raftkv__V1__Request *)message)) {
        protobuf_c_message_free_unpacked(message, NULL);
        return;
    }
    if (!session->identified)
        identify(session);
    if (session->client.is_revoked) {
        complain_of(session, REVOKED_CLIENT_REASON);
        client_session_reject(session, ERROR_UNAUTHENTICATED, CERTIFICATE_REVOKED);
        protobuf_c_message_free_unpacked(message, NULL);
        return;
    }
    if (!claim_slot(session, ((Raftkv__V1__Request *)message)->body_case)) {
        client_session_turn_away(&session->slot);
        protobuf_c_message_free_unpacked(message, NULL);
        return;
    }
    (is_about_watches((Raftkv__V1__Request *)message) ? handle_watch : handle)(
        session, (Raftkv__V1__Request *)message);
    if (!session->ended && has_too_much(session))
        connection_pause(connection);
}

static void send_receipt(struct client_session *session) {
    struct connection *connection = &session->connection;
    const struct buffer *frame = &connection->reader.held;
    Raftkv__V1__Response receipt = RAFTKV__V1__RESPONSE__INIT;
    uint64_t now = uv_now(connection->network->loop);

    if (now < session->receipt_at || connection->paused || connection_pending(connection) > 0 ||
        frame->size < FRAME_HEADER_SIZE + RECEIPT_MARK_SIZE ||
        memcmp(frame->data + FRAME_HEADER_SIZE, RECEIPT_MARK, RECEIPT_MARK_SIZE) != 0)
        return;
    session->receipt_at = now + RECEIPT_INTERVAL_MS;
    receipt.id = RECEIPT_ID;
    connection_send(connection, &receipt.base);
}

static void on_holds_input(struct connection *connection) {
    struct client_session *session = container_of(connection, struct client_session, connection);
    struct account *account;
    const char *name;

    send_receipt(session);
    if (!session->identified)
        identify(session);
    name = callers_account(session->sessions->service, &session->asker);
    if (account_has_name(connection->holder.account, name))
        return;
    account = account_get(&connection->network->accounts, name);
    holder_assign(&connection->holder, account);
    account_unref(account);
}

static bool evict(struct holder *holder) {
    struct client_session *session = container_of(holder, struct client_session, connection.holder);

    if (session->ended)
        return false;
    client_session_reject(session, ERROR_BUSY,
                          "Too many requests are being received at once; the last request on "
                          "this connection had no effect.");
    return true;
}

/* Who speaks TLS can't read the answer, and takes it for what it is, no TLS. */
static void on_too_large(struct connection *connection, size_t length) {
    struct client_session *session = container_of(connection, struct client_session, connection);
    char text[128];

    if (!session->guest && tls_begins_with((uint8_t)(length >> 24)))
        complain_of(session, "the other side speaks TLS, and this node has no certificate");
    snprintf(text, sizeof text, "The frame has %zu bytes; at most %zu are allowed.", length,
             connection->reader.frame_max);
    client_session_reject(session, ERROR_TOO_LARGE, text);
}

static void on_refused(struct connection *connection, const char *reason) {
    struct client_session *session = container_of(connection, struct client_session, connection);

    complain_of(session, reason);
    client_session_reject(
        session, ERROR_UNAUTHENTICATED,
        "The connection is plain, and this port requires TLS; the request had no effect.");
}

static void on_grace_over(struct deadline *deadline) {
    client_session_close(container_of(deadline, struct client_session, grace));
}

/* Requests in flight are still answered, so that a client with a new certificate loses nothing. */
static void on_distrusted(struct connection *connection, const char *reason) {
    struct client_session *session = container_of(connection, struct client_session, connection);

    if (session->grace.active)
        return;
    complain_of(session, reason);
    session->watcher = watcher_free(session->watcher);
    session->grace.passed = on_grace_over;
    deadline_start(connection->network, &session->grace, GRACE_MS);
    connection_pause(connection);
    connection_touch(connection);
}

static void on_turn(struct connection *connection) {
    struct client_session *session = container_of(connection, struct client_session, connection);

    if (session->grace.active && session->in_flight == 0) {
        client_session_reject(session, ERROR_UNAVAILABLE,
                              "The node no longer trusts this connection. Reconnect with a valid "
                              "certificate; unanswered requests were not executed.");
        return;
    }
    session->watch_keys = 0;
    if (!has_too_much(session))
        connection_resume(connection);
    if (session->watcher)
        watcher_resume(session->watcher);
}

/* ---- beginning and end ---- */

static void on_ended(struct connection *connection, int status) {
    struct client_session *session = container_of(connection, struct client_session, connection);

    (void)status;
    client_session_close(session);
}

static void on_closed(struct connection *connection) {
    struct client_session *session = container_of(connection, struct client_session, connection);

    check(!session->grace.active);
    forget_guest(session);
    service_client_close(session->sessions->service, &session->client);
    port_release(&session->sessions->port, &session->slot);
    free(session);
}

static const struct connection_events events = {
    .first_input = on_first_input,
    .frame = on_frame,
    .holds_input = on_holds_input,
    .too_large = on_too_large,
    .refused = on_refused,
    .guest = on_guest,
    .distrusted = on_distrusted,
    .turn = on_turn,
    .ended = on_ended,
    .closed = on_closed,
};

static void close_dead(struct deadline *deadline);

static void schedule_search(struct client_sessions *sessions) {
    enum { SEARCHES_PER_PERIOD = 4 };

    if (sessions->search_for_dead.active || LIST_EMPTY(&sessions->open))
        return;
    sessions->search_for_dead.passed = close_dead;
    deadline_start(&sessions->port.network, &sessions->search_for_dead,
                   sessions->dead_after_s * 1000 / SEARCHES_PER_PERIOD);
}

/* Closes the connections whose machine has vanished while output was waiting. TCP keepalive finds
 * only the idle ones. */
static void close_dead(struct deadline *deadline) {
    struct client_sessions *sessions =
        container_of(deadline, struct client_sessions, search_for_dead);

    for (struct client_session *session = LIST_FIRST(&sessions->open), *next; session;
         session = next) {
        next = LIST_NEXT(session, entry);
        if (connection_unanswered_for(&session->connection, sessions->dead_after_s * 1000))
            client_session_close(session);
    }
    schedule_search(sessions);
}

static struct client_session *new_session(struct client_sessions *sessions) {
    struct client_session *session = xcalloc(1, sizeof *session);

    session->sessions = sessions;
    port_admit(&sessions->port, &session->slot);
    flow_init(&session->flow, takes_responses);
    session->flow.resumed = on_flow_resumed;
    service_client_open(sessions->service, &session->client, describe, NULL);
    LIST_INIT(&session->requests);
    LIST_INSERT_HEAD(&sessions->open, session, entry);
    connection_init(&session->connection, &sessions->port.network, &events, FRAME_PLAIN,
                    CLIENT_FRAME_SIZE_MAX);
    session->connection.may_stall = true;
    schedule_search(sessions);
    port_count_input(&sessions->port, &session->connection, evict);
    return session;
}

struct client_session *client_session_adopt(struct client_sessions *sessions,
                                            struct connection *from) {
    struct client_session *session = new_session(sessions);

    if (connection_take_over(&session->connection, from, sessions->dead_after_s) < 0)
        client_session_close(session);
    return session;
}

struct client_session *client_session_accept(struct client_sessions *sessions) {
    struct client_session *session = new_session(sessions);

    session->connection.secure.admits_guests = service_admits_guests(sessions->service);
    if (listener_accept(&sessions->port.listener, &session->connection.tcp) < 0 ||
        connection_start(&session->connection, CONNECTION_ACCEPTED, sessions->dead_after_s) < 0)
        client_session_close(session);
    return session;
}
