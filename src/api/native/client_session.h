/*
 * client_session: one connection of a client: requests come in, answers go out as they come. Of the
 * other sessions it knows only what all of them share; the door opens them (client_door.c).
 */
#pragma once

#include <sys/queue.h>

#include "api/native/client_door.h"
#include "base/complaints.h"
#include "base/limits.h"
#include "net/port.h"
#include "service/core/clients.h"
#include "service/service.h"

struct client_request;
struct guest;
struct watcher;
struct client_session;

/* What the sessions of one door share; the door fills it in. */
struct client_sessions {
    struct port port;
    struct service *service;
    LIST_HEAD(, client_session) open;
    TAILQ_HEAD(, guest) guests; /* until they have closed; the longest idle is first */
    size_t guest_count;
    unsigned max_in_flight; /* requests under way on one connection */
    unsigned dead_after_s;  /* a connection is closed if its machine is silent for so long */
    struct deadline search_for_dead; /* active while sessions are open */
    struct complaints complaints;
    client_http_successor http_successor; /* may be NULL */
    void *http_successor_data;
    bool plain_passwords; /* as of the door's options */
    enum status_rule status_rule; /* the same */
    bool draining;        /* a session ends as soon as none of its requests is under way */
};

struct client_session {
    LIST_ENTRY(client_session) entry; /* of sessions->open, until it ends */
    struct client_sessions *sessions;
    struct connection connection;
    LIST_HEAD(, client_request) requests; /* under way */
    unsigned in_flight;
    bool identified;         /* the asker is known, as far as he is */
    bool ended;              /* the connection is being finished or closed */
    bool knows_replaced;     /* it was sent the clusters that this one replaces */
    struct flow flow;
    struct service_client client;
    struct asker asker;      /* by his certificate, or by the password that he has given since */
    struct watcher *watcher; /* NULL: it has had no watches yet */
    size_t watch_keys;       /* in the watch requests of this turn of the loop */
    uint64_t receipt_at;     /* when the next receipt may be sent */
    struct deadline grace;   /* active while a distrusted client waits for its last responses */
    struct port_slot slot;
    struct guest *guest; /* its place in sessions->guests; may be NULL */
};

/* Accepts what waits at the listener. The session has ended already if that fails. */
struct client_session *client_session_accept(struct client_sessions *sessions);
/* The same for a connection of another port. */
struct client_session *client_session_adopt(struct client_sessions *sessions, struct connection *from);
/* Sends an error with id 0, then closes; requests under way are cancelled. */
void client_session_reject(struct client_session *session, enum error_code code,
                           const char *message);
/* Rejects the session whose slot the port has refused. */
void client_session_turn_away(struct port_slot *slot);
/* For the end of the node: if no requests are under way, tells the client that whatever else it has
 * sent did not happen, and closes. */
void client_session_drain(struct client_session *session);
void client_session_close(struct client_session *session);
