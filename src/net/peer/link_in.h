/* link_in: a link that another node dialled, from its hello to the messages that it sends. */
#pragma once

#include <sys/queue.h>

#include "cluster/host.h"
#include "net/connection.h"

struct links;

enum link_in_state { LINK_IN_GREETING, LINK_IN_UP, LINK_IN_CLOSED };

struct link_in {
    LIST_ENTRY(link_in) entry; /* of links->incoming, until it is closed */
    struct links *links;
    struct connection connection;
    enum link_in_state state;
    struct deadline deadline;           /* for the hello */
    uint64_t member_id;                 /* once up */
    char peer_address[ADDRESS_MAX + 1]; /* as its hello says */
    struct buffer assembly[2];          /* messages that are not whole yet, bulk and urgent */
    struct origin_check *origin;        /* while the first frame waits for it ... */
    struct buffer first_frame;          /* ... in here */
    char address[64];                   /* of the other side */
    uint64_t incarnation;               /* of the member */
    uint64_t arrived_at, receipt_at;    /* of the last bytes, and of the last receipt */
};

/* Accepts what waits at the listener. */
void link_in_accept(struct links *links);
/* Whether the member has promised pings, and has not even sent those. */
bool link_in_is_silent(const struct link_in *link);
void link_in_close(struct link_in *link);
