/*
 * link_out: the link on which this node sends to one other member: dialled, dialled again with
 * backoff and jitter when it breaks, and the queue of what waits to be sent.
 *
 * While the peer's kernel acknowledges nothing, new connections are tried beside the link. The link
 * to a busy or paused node is not replaced, because that node's kernel still acknowledges.
 */
#pragma once

#include <sys/queue.h>

#include "base/histogram.h"
#include "cluster/host.h"
#include "net/peer/link_check.h"
#include "net/peer/link_queue.h"
#include "net/network.h"

struct links;
struct dial;

enum link_out_state {
    LINK_OUT_WAITING,
    LINK_OUT_DIALLING,
    LINK_OUT_UP,
    LINK_OUT_RENEWING, /* between two connections; messages are queued */
    LINK_OUT_CLOSED,
};

/* What a dial reports to: the link, and as which of its two. */
struct link_line {
    struct link_out *link;
};

struct link_out {
    LIST_ENTRY(link_out) entry; /* of links->outgoing */
    struct links *links;
    struct peer peer;                 /* where it is dialled now */
    char configured[ADDRESS_MAX + 1]; /* where set_peers() says it is; empty: nothing */
    bool learned;                     /* not named by set_peers(): it dialled this node */
    struct deadline idle;             /* of a learned link */
    uint64_t last_used;
    enum link_out_state state;
    struct dial *dial;                /* while dialling or up */
    struct link_line lines[2], *line; /* `line` is that of `dial` */
    struct deadline watch;            /* while up: of the next look whether it is silent */
    struct dial *spare;               /* dialled beside a silent one */
    uint64_t spare_since;
    struct link_check check;
    bool outdated;      /* this node has a newer certificate than the connection */
    struct dial *probe; /* finds out whether the member accepts that certificate */
    uint64_t probe_since;
    uint64_t incarnation; /* of the member, at its last welcome */
    uint64_t epoch;       /* see link_epoch() of struct host */
    struct link_queue queue;
    size_t room;              /* bytes of bulk messages that the kernel may still be given */
    struct deadline refill;   /* while there is no room: of the next check */
    struct deadline deadline; /* while waiting: of the next attempt */
    unsigned failures;        /* in a row */
    uint64_t up_since;
    enum error_code last_code; /* why the last attempt failed */
    char last_failure[512];    /* since it was linked last */
    uint64_t failures_ever;
    struct histogram *round_trips; /* in microseconds; NULL until the first is measured */
};

/* Begins to dial. */
struct link_out *link_out_new(struct links *links, const struct peer *peer, bool learned);
/* Takes over the message; without a link it is dropped. */
void link_out_send(struct link_out *link, bool urgent, uint8_t *message, size_t size);
/* Whether set_peers() names the member. A learned link is closed when nothing was sent for a while:
 * two nodes that only answer each other would keep theirs for ever. */
void link_out_set_learned(struct link_out *link, bool learned);
/* Where set_peers() says that it is. Dials anew if that is news. */
void link_out_configure(struct link_out *link, const char *address);
/* The member is to be found elsewhere: dials anew. */
void link_out_move(struct link_out *link, const char *address);
/* The member was heard of: if it was only not reachable, tries again soon. */
void link_out_hurry(struct link_out *link);
/*
 * Replaces the connection of a link that is up, to get a new TLS handshake. No message is lost or
 * reordered: the old connection is drained and closed before the new one is opened, because the
 * receiver drops a member's old link when it welcomes a new one.
 */
void link_out_renew(struct link_out *link);
/* Renews the link as soon as the member accepts this node's new certificate. The member can then
 * stop trusting the old one without breaking the link. */
void link_out_certificate_changed(struct link_out *link);

static inline bool link_out_is_linked(const struct link_out *link) {
    return link->state == LINK_OUT_UP || link->state == LINK_OUT_RENEWING;
}

/* Takes NULL; returns NULL. */
struct link_out *link_out_close(struct link_out *link);

/* TCP's round-trip time in microseconds; 0 if the link is not up. */
uint64_t link_out_round_trip(const struct link_out *link);
