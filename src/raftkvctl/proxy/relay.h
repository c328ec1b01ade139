/*
 * relay: copies bytes between one connection of a local program and one connection to a member.
 *
 * It reads from one side only when the other side has taken all earlier bytes. So it holds at most
 * one read for each direction, and a program that stops reading holds up nothing but itself.
 */
#pragma once

#include "base/list.h"
#include "library/internal.h"

struct relay;

/* One of the two sockets. Its events in the epoll set point to this struct. */
struct relay_side {
    struct relay *relay;
    int fd;               /* -1: none */
    uint32_t events;      /* what it is polled for; 0: it is not in the epoll set */
    struct buffer output; /* what the socket has not taken yet; with TLS, see tls_output() */
    bool has_ended;       /* it sends no more */
    bool is_shut;         /* it gets no more */
};

enum relay_state {
    RELAY_WAITING,  /* it has no connection to a member */
    RELAY_DIALING,  /* TCP and TLS are being set up */
    RELAY_GREETING, /* the member has yet to answer; see proto/proxy_greeting.h */
    RELAY_OPEN,     /* the program's bytes flow, so the member can no longer be changed */
};

struct relay {
    struct list link;  /* for the owner */
    uint64_t deadline; /* for the owner */
    enum relay_state state;
    struct relay_side program, member;
    struct tls *tls; /* of `member`; NULL: plain */
    int epoll;
    const char *url; /* of the proxy's endpoint; borrowed */
};

enum relay_result {
    RELAY_CONTINUES,
    RELAY_ACCEPTED, /* it has become RELAY_OPEN */
    RELAY_FAILED,   /* it is RELAY_WAITING again, and the same member may work later */
    RELAY_DECLINED, /* it is RELAY_WAITING again, and needs another member */
    RELAY_DRAINED,  /* the member has closed, and the program has yet to close */
    RELAY_ENDED,    /* call relay_close() */
};

/* Creates a relay that owns the program's non-blocking socket. With -1 instead, the relay only
 * tests a member, and must be closed after RELAY_ACCEPTED. */
struct relay *relay_new(int epoll, int fd, const char *url);
/* Connects a waiting relay to the member that the client uses. Returns 0 or an error code. */
[[nodiscard]] int relay_dial(struct relay *relay, struct raftkv_client *client,
                             struct failure *failure);
/* Handles the epoll events of one side. With RELAY_FAILED and RELAY_DECLINED, `failure` says why,
 * without naming the member. An event that is out of date does no harm. */
[[nodiscard]] enum relay_result relay_step(struct relay_side *side, uint32_t events,
                                           struct failure *failure);
/* Closes the connection to the member. Unless the relay was open, it can be dialed again. */
void relay_hang_up(struct relay *relay);
/* Closes both connections. The caller then frees the relay with free(). */
void relay_close(struct relay *relay);
