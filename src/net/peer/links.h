/*
 * peer: the links between nodes. It never interprets the messages that it carries, and leaves it to
 * the node whom to admit. It may use base, proto, net, tls, metrics and libuv.
 *
 * A link is one TCP connection in one direction (proto/peer.proto): a node sends on the connections
 * that it opened and receives on those that it accepted. It reconnects with backoff and jitter.
 */
#pragma once

#include <uv.h>

#include "base/error.h"
#include "cluster/host.h"
#include "base/journal.h"
#include "metrics/statistics.h"
#include "net/secure.h"

struct links;

/* What the node above decides and takes. The same contracts as node_identity, node_admit, ...
 * (src/node/node.h). */
struct links_handler {
    void *data;
    const struct identity *(*identity)(void *data);
    int (*admit)(void *data, const struct identity *from, uint64_t expected,
                 struct failure *failure);
    /* May be NULL. */
    void (*misdialled)(void *data, const struct identity *from, const struct peer *expected);
    /* May be NULL. */
    void (*link_failed)(void *data, const struct peer *peer, const struct failure *failure);
    /* May be NULL. */
    void (*refused)(void *data, const struct identity *by);
    void (*announced)(void *data, const struct identity *from, struct announce_reply *ret);
    int (*check_welcome)(void *data, const struct identity *from, uint64_t expected,
                         struct failure *failure);
    int (*receive)(void *data, uint64_t from, const uint8_t *message, size_t size,
                   const char **ret_reason);
    /* Bytes of an incomplete message have arrived. May be NULL. */
    void (*receive_part)(void *data, uint64_t from);
    /* A ping or a receipt has arrived from the member. May be NULL. */
    void (*alive)(void *data, uint64_t member_id);
    void (*describe)(void *data, uint64_t member_id, struct journal_event *event);
};

struct links_options {
    uv_loop_t *loop;
    const char *listen; /* HOST:PORT as for the client door */
    struct links_handler handler;
    struct secure_rules rules; /* the credentials stay the caller's */
};

/* Listens. ERROR_UNAVAILABLE with a failure that names the address and the reason. */
int links_open(struct links **ret, const struct links_options *options, struct failure *failure);
/* Limits the connections to the port, in place of PEER_CONNECTIONS_MAX. Under any limit, there is
 * room for the links of members, and for a few connections that may become such links. */
void links_limit_incoming(struct links *links, size_t connections);
/* Also applies to open links. Call it before the old credentials are freed. */
void links_set_rules(struct links *links, const struct secure_rules *rules);
/* Whether a link has yet to be reconnected with the current certificate. */
bool links_are_outdated(const struct links *links);
/* Whether it listens on loopback only, where no other machine reaches it. */
bool links_only_local(const struct links *links);
/* Whether other machines can reach an address that was given with http://. */
bool links_expose_http(const struct links *links);
unsigned links_port(const struct links *links);

/*
 * As struct host says of send, backlog, linked, link_epoch, hears, set_peers, identify, search
 * and announce. A member that dials this node and says another address than set_peers() does is
 * looked for under both. One that dials this node and is not named by set_peers() is answered by
 * dialling back the address of its hello: a node that was never in a configuration, or does not
 * have the newest, must be able to answer. Such a link lasts while the member's own does and
 * something is sent on it every few seconds; there are at most LINKS_LEARNED_MAX.
 */
void links_send(struct links *links, uint64_t member_id, bool urgent, uint8_t *message,
                size_t size);
size_t links_backlog(const struct links *links, uint64_t member_id);
bool links_linked(const struct links *links, uint64_t member_id);
uint64_t links_round_trip(const struct links *links, uint64_t member_id);
uint64_t links_epoch(const struct links *links, uint64_t member_id);
bool links_hears(const struct links *links, uint64_t member_id);
void links_set_peers(struct links *links, const struct peer *peers, size_t count);
void links_identify(struct links *links, const char *address, uint64_t timeout_ms,
                    identify_cb callback, void *data);
void links_search(struct links *links, const char *address, uint64_t timeout_ms,
                  identify_cb callback, void *data);
void links_announce(struct links *links, const char *address, uint64_t timeout_ms,
                    announce_cb callback, void *data);

/* Adds what they have counted. */
void links_add_statistics(const struct links *links, struct statistics *statistics);
void links_close(struct links *links, void (*closed)(void *data), void *data);
