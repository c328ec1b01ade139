/* connection: a socket to one node, with the calls that it carries. */
#pragma once

#include <linux/sockios.h>
#include <linux/tcp.h> /* its struct tcp_info has more fields than glibc's */
#include <sys/ioctl.h>

#include "base/limits.h"
#include "library/client.h"
#include "library/line.h"
#include "library/socket_address.h"

enum { BUCKETS = 512 };

/* How far a failed connection attempt got. If several addresses fail, the client reports the error
 * from the highest stage, because that is the most informative. */
enum stage {
    STAGE_DIAL,
    STAGE_ANSWER,
    STAGE_CLUSTER,
    STAGE_REPLACED,
    STAGE_TLS,
    STAGE_LOCAL, /* this machine's TLS files, resources or clock may be at fault */
};

/* The state of the test that a connection must pass before it gets calls. The client requests the
 * node's list of members and, if needed, a confirmation of its leader (trial.c). */
struct trial {
    uint64_t started;
    /* The requests in flight for the list of members and for the leader, or NULL. */
    struct raftkv_pending *members, *leader;
    /* When the node may be asked again to confirm its leader. */
    uint64_t ask_at;
    uint64_t report_at; /* when to record a timeout if the node has not answered */
    bool is_wanted;     /* trials_turn() must start testing this connection again */
    /* The test sends no request: it passes after the TLS handshake, or at once without TLS. */
    bool awaits_handshake;
    /* The node has sent its list of members, and is in a cluster that the client may use. */
    bool is_accepted;
    bool lacks_leader; /* the node has failed to confirm a leader */
    bool is_overdue;
};

/* The leader in a node's last list of members. The strings are empty if it had none. */
struct known_leader {
    char name[MEMBER_NAME_MAX + 1], address[ADDRESS_MAX + 1];
    uint64_t seen_at;
};

/* The question to a second node whether this one has been replaced (second_opinion.c). */
struct second_opinion {
    enum { OPINION_NONE, OPINION_PROBING, OPINION_WANTED } state;
    uint64_t probed_at; /* only a request that is sent later can cause another probe */
    uint64_t received;  /* the connection's `received` at the last probe */
};

struct connection {
    struct source source;
    struct tls *tls; /* NULL: plain */
    struct list entry;
    struct raftkv_client *client;
    char *address;
    union socket_address peer;
    uint64_t number;    /* unique within its client, and never 0 */
    int segment_size;   /* as in struct dial */
    struct list output; /* calls that are being sent */
    size_t written;     /* bytes sent of the first call in `output` */
    bool blocked;       /* sending waits until the socket is writable */
    struct list sent;
    struct list watches; /* watches that have been sent */
    struct list buckets[BUCKETS];
    struct list late_answers; /* in the order of their ids; they keep the connection open */
    uint64_t next_id;
    uint32_t protocol; /* the protocol version that the node is known to support */
    bool probing;      /* the node is being asked for its exact version */
    struct buffer input;
    uint64_t heard;    /* when data last arrived, or the socket became writable again */
    uint64_t received; /* the total bytes received on this connection */
    struct line line;
    struct known_leader leader;
    struct second_opinion second_opinion;
    uint64_t served_at;     /* when a call that needs a leader last succeeded */
    uint64_t checked_at;    /* when the last leader check ended */
    uint64_t check_started; /* when the running leader check started; 0: none is running */
    /* The bytes that TCP had acknowledged when the last leader check had to queue behind an upload,
     * or UINT64_MAX. If there are more by now, the connection is slow but not dead. */
    uint64_t acknowledged;
    enum stage stage;  /* how far the connection got, for ranking its error if it fails */
    bool has_answered; /* a response has arrived */
    bool check_due;    /* a leader check is due at once */
    /* The connection gets no new calls, but stays open for the calls that cannot be repeated. */
    bool abandoned;

    bool on_trial;
    struct trial trial;
    uint64_t kept_until; /* when an idle connection (client_keep()) may close; 0: at once */

    uint64_t members_at; /* when to ask for the members again */
    /* The value of `heard` when the last request of members_check() ended. If `heard` is later, the
     * node has sent something else since. */
    uint64_t members_heard;
    bool in_no_cluster; /* the node has last reported that it is in no cluster */

    /* Calls wait until the node has reported its cluster's ID, because a restore may have replaced
     * that cluster. */
    bool needs_cluster_id;
    uint64_t cluster_id;         /* the ID of the node's cluster; 0: unknown */
    struct cluster_ids replaces; /* the old clusters that the node reports as replaced */

    uint64_t login_id;      /* the first request id after the login; 0: not logged in */
    uint64_t login_started; /* when the login in flight started */
    bool logs_in;           /* a login, or the dummy login that precedes it, is in flight */
    bool login_is_outdated; /* the node no longer accepts the login, so it is repeated */
    /* A password may be sent: the connection has TLS, or a dummy login has shown that the node
     * accepts passwords without TLS. */
    bool accepts_passwords;
};

static inline bool connection_in_handshake(const struct connection *connection) {
    return connection->tls && !tls_is_open(connection->tls);
}

/* Whether this is a new connection that is still being tested (struct trial). An old connection may
 * be tested again because its node fell silent. It does not count here, so that it delays no new
 * connection attempts. */
static inline bool connection_is_attempt(const struct connection *connection) {
    return connection->on_trial && !connection->abandoned;
}

/* ---- connection.c ---- */

/* Creates a connection that owns the socket. On failure, closes the socket and returns NULL. */
struct connection *connection_new(struct raftkv_client *client, int fd, const char *address,
                                  bool can_wait, struct failure *failure);
void connection_free(struct connection *connection);
struct tcp_info connection_tcp_info(const struct connection *connection);
/* The bytes in the socket that are unread (SIOCINQ) or unacknowledged (SIOCOUTQ). */
int connection_queued(const struct connection *connection, unsigned long queue);
/* Turns TCP keepalive and a 5 s TCP timeout on or off. They detect a machine that is gone. */
void connection_probe_machine(const struct connection *connection, bool enabled);
void connection_send_call(struct connection *connection, struct raftkv_pending *call);
/* Sends a request that concerns this connection, and so is never repeated on another one. A long
 * round trip extends the timeout. */
struct raftkv_pending *connection_ask(struct connection *connection,
                                      const Raftkv__V1__Request *request, uint32_t timeout_ms,
                                      struct receiver receiver);
/* Asks the node to confirm its leader. take() gets the answer, with the connection as `data`. */
struct raftkv_pending *connection_ask_for_leader(struct connection *connection, call_taker take);
/* Writes the queued requests to the socket, as far as that is possible without blocking. */
void connection_flush(struct connection *connection);
/* Reads and handles available input. Returns false if there was none. */
bool connection_receive(struct connection *connection);
/* Call before sending: detects that the node has closed an idle connection. */
void connection_refresh(struct connection *connection);
/* Flushes the output and discards pending input. Closing a socket with unread input resets the
 * connection, and the node would lose requests that it has not read. */
void connection_prepare_close(struct connection *connection);

/* ---- late.c ---- */

/* Call this before a call leaves a connection that stays open. If the call has been sent, its
 * answer will go to call->late, unless that still expects an even earlier answer. */
void late_expect(struct raftkv_pending *call);
void late_forget_all(struct connection *connection);
struct late_answer *late_find(struct connection *connection, uint64_t id);

/* ---- login.c ---- */

/* Starts the login if the client has a user and the connection is not logged in. */
void connection_log_in(struct connection *connection);
/* Returns the next waiting call that may be sent now, or NULL. During a login, only calls that need
 * no user may be sent, after a short delay. Starts a new login if the node requires one. */
struct raftkv_pending *login_next_call(struct connection *connection);

/* ---- probe.c ---- */

/* Whether the node is known to speak the protocol version that the call needs. If not, this asks
 * the node for its version, and the call has to keep waiting. The call fails with ERROR_UNSUPPORTED
 * if the node turns out to be too old. */
bool probe_permits(struct connection *connection, const struct raftkv_pending *call);
