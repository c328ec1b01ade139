/*
 * secure: the TLS of a connection, if it has any, between the socket and the frames. Which
 * connections of a network have it, the first byte of the other side tells, or who dials. Only
 * connection.c uses it.
 *
 * Handshakes are what anyone can make this node work on, so there are limits: on their number, on
 * the time of each, and on how long they take before others have their turn.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/memory.h"
#include "tls/tls.h"

struct connection;
struct network;

enum secure_state {
    SECURE_PLAIN,
    SECURE_UNDECIDED, /* nothing has come yet */
    SECURE_GREETING,  /* the handshake is under way */
    SECURE_OPEN,
    SECURE_FAILED,
};

struct secure {
    enum secure_state state;
    struct tls *tls;           /* NULL: none yet */
    bool answered;             /* the other side speaks TLS */
    bool counted;              /* in network->handshakes */
    TAILQ_ENTRY(secure) entry; /* of that */
    uint64_t since;            /* when it came there */
    struct buffer waiting;     /* was received, and is looked at when others had their turn */
    bool refused;              /* nothing more is taken from it */
    enum { RECHECK_NONE, RECHECK_QUEUED, RECHECK_AFTER_HANDSHAKE } recheck;
    LIST_ENTRY(secure) recheck_entry; /* of network->to_recheck */
};

/* What the network of a door accepts, and shows when it dials. */
struct secure_rules {
    const struct tls_credentials *credentials; /* NULL: all connections are plain */
    bool plain_too; /* who dials in may be plain, and who speaks no TLS is dialled again without */
    bool nodes;     /* on both ends are nodes; the links set it */
    enum tls_demand demand; /* of clients */
};

/* Of one that was accepted. */
void secure_accept(struct connection *connection);
/* Of one that was dialled: says the first word. */
void secure_dial(struct connection *connection);
/* Forgets all. */
void secure_close(struct connection *connection);

enum secure_result {
    SECURE_NOTHING, /* for the frames, or it was refused */
    SECURE_DATA,
    SECURE_END, /* the same, and it was the last of the other side */
};

/* Takes what was received, and puts what it says in its place; that is valid until the next call
 * for any connection. */
enum secure_result secure_receive(struct connection *connection, const uint8_t **data,
                                  size_t *size);
/* How much to read at once. */
size_t secure_read_size(const struct connection *connection, size_t size);
/* Takes out what can be written now. */
struct buffer secure_take_output(struct connection *connection);
/* Bytes that wait in it to be written. */
size_t secure_pending(const struct connection *connection);
/* Bytes that it holds of what has not arrived whole. */
size_t secure_memory(const struct connection *connection);

/* At most so many handshakes that others have begun are waited for; a further one takes the place
 * of the oldest, unless that is younger than a second. */
void secure_network_init(struct network *network, size_t handshakes_max);
