/*
 * client: what the files of the library share: a client with its calls and connections.
 *
 *     raftkv_call_async                       carry_out.c   the request becomes a call
 *     client_call_new                                calls.c       waiting
 *     dispatch                                client.c      to the current connection
 *     connection_send_call, connection_flush       connection.c  sending, then sent
 *     call_answered                           calls.c       the callback; or waiting again
 *     client_lost                             failover.c    the same for all calls of a connection
 *     watch.c, session.c, lock.c, mirror.c    what goes on for longer than one answer
 *     health.c, leader.c                      whether another node is the better one
 *
 * Calls and connections never call watches, sessions, locks or mirrors, except through a call's
 * receiver and hooks.
 *
 * Callbacks are only called within a turn of the loop, and may free whatever they like: a call is
 * out of all lists before its callback, connections are freed at the end of the turn, and what
 * fails while a list is gone through is only noted, in `ended`.
 */
#pragma once

#include <sys/queue.h>

#include "base/error.h"
#include "base/memory.h"
#include "library/dial.h"
#include "library/loop.h"
#include "library/raftkv.h"
#include "library/response.h"
#include "library/secure.h"
#include "proto/unpack.h"
#include "proto/versions.h"

enum {
    /* Room before an encoded body for the length of the frame, for the fields that each sending has
     * anew: id, timeout_ms, session, number, answered; and for the body's own number and length. */
    FRAME_HEAD_MAX = 64,
    BUCKETS = 1024,
    CALLS_MAX = 100000,
};

#define CALL_WITHOUT_TIMEOUT UINT32_MAX

#define CALLS_BYTES_MAX ((size_t)512 << 20)

struct connection;

/* Takes the response when it wants to keep it. The response is NULL when the library itself has
 * failed. `failure` is NULL when the request has succeeded. */
typedef void (*call_taker)(void *data, Raftkv__V1__Response **response,
                           const struct failure *failure);

/* Who gets the answer: a part of the library, or a program. */
struct receiver {
    call_taker take;
    raftkv_callback callback;
    struct raftkv_client *client; /* set by client_call_new() */
    void *data;
    uint64_t revision; /* of a watch that has failed: everything up to it has come */
};

/* How a layer above extends a call. Each hook may be NULL. */
struct call_hooks {
    /* Before each try. May change the frame and the fields of its head. */
    void (*sending)(struct raftkv_pending *call);
    /* True: it has taken the response. False: the response is handled as usual. */
    bool (*answered)(struct raftkv_pending *call, Raftkv__V1__Response *response);
    /* An endpoint has failed. True: it has ended the call. */
    bool (*missed)(struct raftkv_pending *call);
    /* The revision to report with a failure. */
    uint64_t (*revision)(const struct raftkv_pending *call);
    void (*cancelled)(struct raftkv_pending *call);
    void (*freed)(struct raftkv_pending *call);
};

/* A call: one request on its way. */
struct raftkv_pending {
    struct raftkv_client *client;
    TAILQ_ENTRY(raftkv_pending) entry; /* of `list` */
    struct call_list *list;
    LIST_ENTRY(raftkv_pending) bucket; /* while its answer can come */
    bool in_bucket;
    struct connection *connection; /* that it is sent on; NULL: it waits */

    uint8_t *frame; /* its body, encoded, is behind FRAME_HEAD_MAX */
    size_t size;    /* of that */
    unsigned field; /* of the request, that the body is; 0: there is the whole request */
    size_t begin;   /* where the frame begins, once it has a head */

    struct request_option option; /* the newest one that it uses */

    uint64_t id; /* on its connection */
    uint64_t deadline, sent_at, not_before;
    unsigned tries;
    uint64_t margin;      /* of the time before the deadline, kept for the answer to arrive */
    size_t useless;       /* answers in a row of nodes that are not worth asking again */
    bool hasty;           /* a node that answers Unavailable is such a one */
    bool reads;           /* sent twice it does no harm */
    bool moves;           /* it goes to another node when the first hangs */
    bool awaits;          /* its answer has that of another request */
    bool has_password;    /* see login.c */
    bool patient;         /* it waits when no node can be reached */
    bool here;            /* it is about this connection, and of no use on another one */
    bool repeats;         /* a write that may be sent again when its outcome is unknown */
    bool parting;         /* it is still sent when the client is freed */
    bool optional;        /* it is not sent again after Busy */
    bool streams;         /* it has many answers, so silence is no sign of a fault */
    bool asked;           /* a node had it, or refused it, when it was tried last */
    bool outcome_unknown; /* an earlier try may have taken effect */
    Raftkv__V1__Request__BodyCase kind;

    uint64_t session, number, answered; /* fields of the frame's head; 0: absent */
    const struct call_hooks *hooks;     /* never NULL */
    void *owner;                        /* for the hooks */
    struct failure *reason; /* why the last try did not succeed; NULL: it is the first */

    struct receiver receiver;
    bool needs_leader;
    bool is_rest; /* only the frame of a call that has ended while it was written */
};

TAILQ_HEAD(call_list, raftkv_pending);

struct connection {
    struct source source;
    struct tls *tls; /* NULL: plain */
    TAILQ_ENTRY(connection) entry;
    struct raftkv_client *client;
    char *address;
    struct call_list output; /* calls that are being sent */
    size_t written;          /* of the first one */
    bool blocked;            /* until the kernel takes more */
    struct call_list sent;
    struct call_list watches; /* that are sent */
    LIST_HEAD(, raftkv_pending) buckets[BUCKETS];
    uint64_t next_id;
    uint32_t protocol; /* the node speaks at least this version */
    bool probing;      /* for its exact version */
    struct buffer input;
    uint64_t heard;   /* when something came last */
    uint64_t vouched; /* when the node showed last that it has a leader */
    uint64_t asked;   /* when it was asked for that; 0: there is no question under way */
    bool useful;      /* it has brought an answer */
    bool doubted;     /* a request was not answered in time, and nothing else either */
    bool abandoned;   /* only writes wait there for their answers */

    bool logs_in;           /* a login or its probe is in flight, ... */
    uint64_t login_started; /* ... since this time */
    bool accepts_passwords; /* it has TLS, or the probe succeeded */
};

struct raftkv_client {
    struct loop loop;
    pid_t process; /* that created the client or last ran its timers */
    struct endpoint *endpoints;
    size_t endpoints_count;
    size_t current_endpoint;
    size_t failed;        /* endpoints in a row, without any answer */
    bool hopeful;         /* one of them may do better when it gets more time */
    uint64_t answered_at; /* when a node last answered a call */
    uint64_t dial_at;
    struct dial dial;
    struct failure unreachable; /* why the last endpoint was no use */

    struct connection *current; /* for new requests; NULL: none yet */
    TAILQ_HEAD(, connection) connections;
    TAILQ_HEAD(, connection) closed; /* until the end of the turn */

    struct call_list waiting; /* for a connection */
    struct call_list delayed; /* until their not_before */
    struct call_list ended;   /* their callbacks are called at the end of the turn */
    size_t calls;
    size_t calls_bytes;
    uint64_t deadline; /* no call has an earlier one */
    uint64_t sent_at;  /* of the call whose answer is given to its receiver, ... */
    bool asked;        /* ... as this, ... */
    uint64_t revision; /* ... and this, when it is a watch */
    LIST_HEAD(, raftkv_session) sessions;
    LIST_HEAD(, raftkv_mirror) mirrors;
    TAILQ_HEAD(, raftkv_lock) locks;

    /* Runs after each callback of the program; NULL: nothing is that urgent. */
    void (*after_callback)(struct raftkv_client *client, uint64_t started);
    struct raftkv_client *spare; /* see spare.h; usually NULL */
    uint64_t spare_at;           /* when it may run again */
    const void *awaited;         /* by client_wait_until(); NULL once a callback has freed it */

    struct secure_files files;
    char *user, *password; /* NULL: it does not log in */
    uint32_t timeout_ms;
    bool waits_for_nodes;
    bool follow_leader;
    bool looks_for_leader;
    uint64_t leader_at;            /* when to look for it again */
    struct endpoint leader;        /* when it is not the current endpoint */
    bool freed;                    /* in a callback: it goes at the end of the turn */
    struct raftkv_failure failure; /* of the last call that was waited for and failed */
    char *message;                 /* of it */
};

/* These two surround a callback of the program. */
static inline uint64_t callback_enter(const struct raftkv_client *client) {
    return client->after_callback ? loop_now() : 0;
}

static inline void callback_leave(struct raftkv_client *client, uint64_t started) {
    if (client->after_callback)
        client->after_callback(client, started);
}

/* To be called when the program frees an object for which it may be waiting. */
static inline void client_forget(struct raftkv_client *client, const void *object) {
    if (client->awaited == object)
        client->awaited = NULL;
}

/* ---- endpoints.c ---- */

/* Parses the list; NULL: the default. Returns 0 or -EINVAL. */
int endpoints_init(struct raftkv_client *client, const char *text);
void endpoints_add(struct raftkv_client *client, const char *address);
void endpoints_deinit(struct raftkv_client *client);
void endpoints_advance(struct raftkv_client *client);
/* The current node stays current until the leader is connected. False: no dial was started. */
bool leader_dial(struct raftkv_client *client, const char *address);
/* A node says that this one leads: it is the next to be asked. */
void leader_follow(struct raftkv_client *client, const char *address);
/* This connection is of no use for new calls, if there is another endpoint for them. */
void client_leave(struct connection *connection);

/* ---- failover.c ---- */

void client_dial_failed(struct raftkv_client *client, const struct endpoint *endpoint,
                        const struct failure *failure);
/* Like client_leave(), even with one endpoint, and what can be sent again goes elsewhere at once.
 */
void client_abandon(struct connection *connection, const struct failure *failure);
/* A connection has ended. With `untouched` the node did nothing that it had not answered. */
void client_lost(struct connection *connection, const struct failure *failure, bool untouched);

/* ---- health.c ---- */

/* Asks a node from which nothing comes whether it has a leader. To be called in each turn. */
void connection_check(struct connection *connection, uint64_t now);

/* ---- login.c ---- */

/* Starts the login on a new connection, if the client has a user. */
void connection_log_in(struct connection *connection);
/* The next waiting call that the state of the login allows to be sent, or NULL. */
struct raftkv_pending *login_next_call(struct connection *connection);

/* ---- leader.c ---- */

/* To be called in each turn. */
void leader_check(struct raftkv_client *client, uint64_t now);

/* ---- wait.c ---- */

/* Keeps it for raftkv_client_failure(). Returns its code; 0 for NULL. */
int client_note_failure(struct raftkv_client *client, const struct raftkv_failure *failure);
/* The same for a negative errno, which it returns. */
int client_note_errno(struct raftkv_client *client, int r);
/* Serves the client until it is done, or for so long (-1: without a limit). Returns 0; -ECANCELED:
 * a callback has freed the client or `data`; ERROR_TIMEOUT or another negative errno, which are
 * noted as a failure. */
int client_wait_until(struct raftkv_client *client, bool (*done)(const void *data),
                      const void *data, int milliseconds);

/* ---- connection.c ---- */

/* Takes the descriptor. NULL: it is closed, and the failure says why. */
struct connection *connection_new(struct raftkv_client *client, int fd, const char *address,
                                  struct failure *failure);
void connection_free(struct connection *connection);
/* To be called in each turn: ends it when the node does not answer the handshake of TLS. */
void connection_check_handshake(struct connection *connection, uint64_t now);
void connection_send_call(struct connection *connection, struct raftkv_pending *call);
/* Sends a request that concerns this connection, and so is never repeated on another one. */
void connection_ask(struct connection *connection, const Raftkv__V1__Request *request,
                    uint32_t timeout_ms, struct receiver receiver);
/* Writes as much as the kernel takes. */
void connection_flush(struct connection *connection);
/* Takes what has come. False: nothing had. */
bool connection_receive(struct connection *connection);
/* Before something is sent after a pause: notices that the node has closed the connection. */
void connection_refresh(struct connection *connection);
/* The same as flushing, before the connection is closed: what came meanwhile is dropped, as the
 * kernel would tell the node to forget what it has not read. */
void connection_prepare_close(struct connection *connection);

/* ---- calls.c ---- */

/* What is kept of so many milliseconds for the node's answer, which knows more than that there is
 * none, to arrive. */
uint64_t answer_margin(uint64_t milliseconds);

/* Makes a call of the message, which is only read, and lets it wait for a connection. */
struct raftkv_pending *client_call_new(struct raftkv_client *client,
                                       const Raftkv__V1__Request *message, uint32_t timeout_ms,
                                       struct receiver receiver);
void call_set_deadline(struct raftkv_pending *call, uint64_t deadline);
/* Out of its list, and into another one. */
void call_move(struct raftkv_pending *call, struct call_list *list);
/* Without its callback. */
void call_free(struct raftkv_pending *call);
/* Nobody wants to know what became of it. */
void call_ignore(void *data, Raftkv__V1__Response **response, const struct failure *failure);
/* Takes the response to it. False: it does not belong to the request, and stays the caller's. */
bool call_answered(struct raftkv_pending *call, Raftkv__V1__Response *response);
/* Has the callback called soon. */
void client_call_fail(struct raftkv_pending *call, const struct failure *failure);
/* An endpoint has failed while the call needed one. True: that has ended the call. */
bool call_missed(struct raftkv_pending *call);
/* It has no connection any more: it waits for the next one, or fails. `untouched`: the node did
 * nothing with it. */
void call_lost(struct raftkv_pending *call, const struct failure *failure, bool untouched);
/* Calls the callbacks of those that have ended. */
void calls_deliver(struct raftkv_client *client);
/* At this time: ends those whose deadline has passed, and sends delayed ones again. True: deadlines
 * were due, and lists kept elsewhere need calls_expire(). */
bool calls_woken(struct raftkv_client *client, uint64_t now);
void calls_expire(struct call_list *list, uint64_t now);
void failure_of(struct failure *ret, const Raftkv__V1__Error *error);
void receiver_give(const struct receiver *receiver, Raftkv__V1__Response **response,
                   const struct failure *failure);

/* ---- answers.c ---- */

static inline struct raftkv_bytes bytes_of_field(ProtobufCBinaryData field) {
    return raftkv_bytes(field.data, field.len);
}

/* What programs see of a key, or of a failure. Its bytes and texts stay the other one's. */
struct raftkv_item item_of(const Raftkv__V1__KeyValue *message);
struct raftkv_failure failure_for_program(const struct failure *failure);
/* Takes the response, which may be NULL. `revision`: what a failure has instead of an answer's. */
struct raftkv_answer *answer_new(Raftkv__V1__Response *response, const struct failure *failure,
                                 uint64_t revision);
