/*
 * The optional TLS layer of a connection, between the socket and the frames. An accepted connection
 * uses TLS if its first byte starts a handshake. For an outgoing connection, this node decides when
 * it dials. Only connection.c calls the functions that change a connection.
 *
 * A connection without TLS proves nothing about the other side. Where the rules guard such
 * connections, the kernel is asked once for the account that owns the other socket.
 *
 * Any client can start a handshake, so their number and their duration are limited. Their input is
 * queued, and processed in slices after that of established connections
 * (docs/internals/interfaces.md#handshakes).
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/memory.h"
#include "base/socket_owner.h"
#include "tls/tls.h"

struct connection;
struct network;

enum secure_state {
    SECURE_PLAIN,
    SECURE_UNDECIDED, /* nothing has been received yet */
    SECURE_GREETING,  /* the handshake is in progress */
    SECURE_OPEN,
    SECURE_FAILED,
};

/* The schemes with which a listen address was given. With neither, the port's rules decide. */
struct schemes {
    bool http, https;
};

struct secure {
    enum secure_state state;
    bool has_turn; /* the next step of its handshake is running */
    bool answered; /* the other side speaks TLS */
    bool counted;  /* the handshake is counted in network->handshakes */
    bool refused;  /* further input is ignored */
    /* The queue in which the handshake waits for its next step, or NULL. */
    struct handshake_queue *queue;
    TAILQ_ENTRY(secure) queue_entry;
    struct tls *tls; /* NULL until a TLS session has been created */
    /* The link in network->handshakes.under_way. */
    TAILQ_ENTRY(secure) entry;
    uint64_t since;        /* when it was added to network->handshakes */
    struct buffer waiting; /* input deferred to a later turn of the loop */
    bool admits_guests;    /* the owner may set it before input arrives; see tls_is_guest() */
    bool needs_tls;        /* an accepted connection is refused unless it uses TLS */
    uint8_t first_byte;    /* the first byte received, if the port has TLS */
    const char *host;      /* the host to dial; the owner sets it before connection_start() */
    /* Of the other socket of an accepted connection; trusted unless secure_guards() applies. */
    enum socket_owner owner;
    enum { RECHECK_NONE, RECHECK_QUEUED, RECHECK_AFTER_HANDSHAKE } recheck;
    LIST_ENTRY(secure) recheck_entry; /* link in network->to_recheck */
};

/* What a port accepts, and the credentials with which it dials. */
struct secure_rules {
    const struct tls_credentials *credentials; /* NULL: all connections are plain */
    bool plain_too; /* accept plain connections, and redial without TLS if a peer lacks it */
    bool nodes;     /* both ends present node certificates; otherwise the dialler is a client */
    enum tls_demand demand;                 /* what clients must present */
    const struct tls_credentials *outgoing; /* for dialling; NULL to use `credentials` */
    bool ignores_names; /* a certificate's common name is not taken as the name of a node or user */
    bool checks_origin; /* apply origin.h to links and HTTP clients */
    bool guards_plain;  /* without TLS, trust only root and this process's account */
    bool exempts_http;  /* but trust everyone at a listen address with http:// */
};

/* Whether a listen address accepts plain connections, and trusts only some of their owners. */
bool secure_guards(const struct secure_rules *rules, struct schemes schemes);
/* Asks the kernel for the owner of the other socket. */
enum socket_owner secure_find_owner(const struct connection *connection);

/* Sets up an accepted connection. */
void secure_accept(struct connection *connection);
/* Sets up a dialled connection, and starts the handshake. */
void secure_dial(struct connection *connection);
/* Moves the TLS session of the accepted connection `from` to `connection`. The new owner is
 * notified if the connection has been refused, or is no longer trusted. */
void secure_take_over(struct connection *connection, struct connection *from);
void secure_close(struct connection *connection);

enum secure_result {
    SECURE_NOTHING, /* no data for the frames, or the connection was refused */
    SECURE_DATA,
    SECURE_END, /* data, possibly empty, after which the other side has closed */
};

/* Decrypts received bytes, and points *data and *size to the plaintext. The plaintext is valid
 * until this function is next called for any connection. */
enum secure_result secure_receive(struct connection *connection, const uint8_t **data,
                                  size_t *size);
/* Returns how many bytes to read at once, at most `size`. */
size_t secure_read_size(const struct connection *connection, size_t size);
/* Removes and returns the output that can be written now. */
struct buffer secure_take_output(struct connection *connection);
/* Returns the size of the encrypted output that waits to be written. */
size_t secure_pending(const struct connection *connection);
/* Returns the memory held for incomplete input. */
size_t secure_memory(const struct connection *connection);

/* Limits the number of incoming handshakes. A handshake beyond the limit evicts the oldest, unless
 * the oldest is less than a second old or has input waiting. */
void secure_network_init(struct network *network, size_t handshakes_max);
