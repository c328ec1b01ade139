/*
 * connection: one TCP connection that carries frames both ways. Input is delivered frame by frame
 * and can be paused; output is gathered and written once a turn of the loop.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "net/frame.h"
#include "net/network.h"

struct connection;

struct connection_events {
    /* A whole frame; valid during the call. */
    void (*frame)(struct connection *connection, const uint8_t *frame, size_t size);
    /* Bytes have arrived, even if they complete no TLS record. It must not close the connection.
     * May be NULL. */
    void (*arrived)(struct connection *connection);
    /* The first input, before any frame. The owner may close the connection, or pass it on. May be
     * NULL. */
    void (*first_input)(struct connection *connection, struct bytes input);
    /* Input remains in memory after a read. May be NULL. */
    void (*holds_input)(struct connection *connection);
    /* A frame that is longer than allowed was announced. Nothing more is delivered. */
    void (*too_large)(struct connection *connection, size_t length);
    /* A frame is not what was sent. Nothing more is delivered. Only for FRAME_CHECKED. */
    void (*damaged)(struct connection *connection);
    /* It has no TLS where that is required, or no session of TLS came about or went on. The owner
     * may send a last word, and has to call connection_finish() or connection_close(). */
    void (*refused)(struct connection *connection, const char *reason);
    /* The handshake has shown that the other side is a guest. No frame was delivered yet. Only for
     * a connection with secure.admits_guests. */
    void (*guest)(struct connection *connection);
    /* After a reload, the other side would no longer pass a handshake. The owner must accept no
     * further input from it, and finish or close the connection soon. */
    void (*distrusted)(struct connection *connection, const char *reason);
    /* Something was written, or connection_touch() was called: time to add output or to resume.
     * May be NULL. */
    void (*turn)(struct connection *connection);
    /* The other side closed it (UV_EOF) or it broke. The owner has to call connection_close(). */
    void (*ended)(struct connection *connection, int status);
    /* After connection_close(): the memory may go. */
    void (*closed)(struct connection *connection);
};

struct connection {
    uv_tcp_t tcp;
    struct network *network;
    LIST_ENTRY(connection) entry; /* of network->connections */
    const struct connection_events *events;
    struct secure secure;
    struct frame_reader reader;
    struct send_queue queue; /* what follows `output` */
    struct buffer output;    /* not handed to the loop yet */
    struct buffer writing;   /* handed to it */
    size_t write_left;   /* bytes of `writing` that the kernel had not taken ... */
    uint64_t write_seen; /* ... at this time of the loop */
    struct turn_task task;
    struct deadline linger;
    size_t memory;                    /* of the reader, as counted in network->held */
    struct holder holder;             /* that without owner_input, once it is assigned */
    size_t buffered;                  /* of the output, as counted in network->buffered */
    size_t owner_input, owner_output; /* bytes that the owner holds; part of those two */
    uint64_t received, sent;          /* bytes, ever */
    bool delivering;                  /* within frame_reader_next() and its frames */
    /* May be set before the start. The other side may then stop reading for any time. The owner has
     * to look for connection_unanswered_for() itself, because TCP_USER_TIMEOUT cannot tell a full
     * window from a dead machine (tcp(7)). */
    bool may_stall;
    bool has_input; /* first_input() is past */
    bool paused;
    bool finishing;
    bool shut;
    bool closing;
};

/* For a zero-initialised connection; frame_max is the longest content of a frame that is received.
 */
void connection_init(struct connection *connection, struct network *network,
                     const struct connection_events *events, enum frame_kind kind,
                     size_t frame_max);

enum connection_way {
    CONNECTION_ACCEPTED, /* speaks TLS if the rules of the network say so */
    CONNECTION_DIALLED,  /* the same */
    CONNECTION_DIALLED_PLAIN,
    CONNECTION_TAKEN_OVER,
};

/* Begins to read, once connected. A silent end of the other side is noticed after about
 * dead_after_s seconds. */
int connection_start(struct connection *connection, enum connection_way way, unsigned dead_after_s);

/*
 * Instead of being accepted and started: continues an accepted connection of another owner.
 * Call it within that one's first_input(), first frame() or refused() event, and close that
 * afterwards. Events may occur before it returns 0 or a negative errno.
 */
int connection_take_over(struct connection *connection, struct connection *from,
                         unsigned dead_after_s);
/* Then delivers the input of that event, unless the connection has been refused, paused or ended. */
void connection_deliver(struct connection *connection, struct bytes input);

/* Whether it is not plain, or may turn out not to be. */
bool connection_wants_tls(const struct connection *connection);
/* Whether the other side has shown that it speaks TLS. */
bool connection_is_secure(const struct connection *connection);
/* The name in the certificate of the other side; NULL: the connection is plain, or names are
 * ignored; empty: it has shown no certificate, or one without a single name. */
const char *connection_peer_name(const struct connection *connection);

/* Whether what was sent is repeated in vain: not even the other machine's kernel answers. That of a
 * node that is busy or paused does. */
bool connection_unanswered(const struct connection *connection);
/* The same, and that kernel has been silent for at least `ms`. */
bool connection_unanswered_for(const struct connection *connection, unsigned ms);
/* The kernel's smoothed round-trip time in microseconds. It is only measured while data is sent, so
 * this returns 0 if none was in the last `age_ms`. */
uint64_t connection_round_trip(const struct connection *c, uint64_t age_ms);
/* How many more bytes the kernel can be given, so that what it has not sent yet leaves within about
 * `ms`. With nothing unsent, that is at least 4 KiB. */
size_t connection_room(const struct connection *c, unsigned ms);

/* Adds a message as one frame to the output. */
void connection_send(struct connection *connection, const ProtobufCMessage *message);
/* Before sending many messages: saves the copies that growing the output in steps would make. */
void connection_reserve(struct connection *connection, size_t size);
/* For FRAME_NONE: adds bytes to the output, and returns where the caller must put them at once.
 * Outside events->turn(), call connection_touch() too. */
uint8_t *connection_append(struct connection *connection, size_t size);
/* The same with a copy. */
void connection_write(struct connection *connection, struct bytes bytes);
/* Count the owner's buffers toward the network's limits. Both must be 0 before it is closed. */
void connection_set_owner_input(struct connection *connection, size_t size);
void connection_set_owner_output(struct connection *connection, size_t size);
/* Has events->turn() called, and the output written, at the end of this turn. */
void connection_touch(struct connection *connection);
/* The same after a reply was added. Unless much output waits, it overtakes connections that have only
 * events or large responses to send. A writer does so only while the network has little to send,
 * because it could otherwise cause events faster than they leave. */
void connection_hurry(struct connection *connection, bool is_writer);
/* In events->turn(): what it has added is all, so it is not called again for that. */
void connection_end_turns(struct connection *connection);
/* Bytes that were not taken by the kernel yet. */
size_t connection_pending(const struct connection *connection);
/* For how long the kernel has taken none of the pending output; 0 if there is none. */
uint64_t connection_stalled_ms(struct connection *connection);

/* No frames are delivered, and nothing is read, until connection_resume(). */
void connection_pause(struct connection *connection);
void connection_resume(struct connection *connection);

/*
 * Closes it once the output is written and the other side has closed too, or after a while: a
 * connection that is closed with input unread is reset, and the other side would lose the output.
 * No event but closed() follows.
 */
void connection_finish(struct connection *connection);
/* Closes it now. No event but closed() follows. */
void connection_close(struct connection *connection);

/* Closes all that are still open, those that are being finished included. */
void connection_close_all(struct network *network);

/* The address of the other side. An IPv4 client of an IPv6 socket has its IPv4 address, not the
 * mapped one (::ffff:192.0.2.1). Returns 0 or a negative errno. */
int connection_peer_address(const struct connection *connection, struct sockaddr_storage *ret);
/* That address as text, without the port. */
void connection_describe(const struct connection *connection, char *text, size_t size);

/* ---- for secure.c ---- */

/* Processes secure.waiting, and reads on. */
void connection_receive_waiting(struct connection *connection);
/* Reports to the owner that the connection has ended, or closes one that is being finished. */
void connection_end(struct connection *connection, int status);
