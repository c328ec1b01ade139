/* network: TCP connections from the client to the members, over paths of varying quality. */
#pragma once

#include "base/memory.h"
#include "world.h"

enum { MEMBERS = 5, FIRST_PORT = 4711 }; /* member N listens on FIRST_PORT + N */
enum direction { TO_NODE, TO_CLIENT };

struct quality {
    uint32_t round_trip;
    /* From `since` on, the round trip grows by `growth` in each second, up to `round_trip_max`. */
    uint32_t growth, round_trip_max;
    uint32_t variation;   /* each packet's round trip is longer by up to this much */
    uint32_t rate;        /* bytes per second; 0: unlimited */
    uint32_t gap, period; /* nothing passes for `gap` at the start of each period */
    uint64_t since;
    bool drops_large_packets;
    bool is_cut;
};

/* The way to one member, or to all. Its connections share its rate. */
struct path {
    struct quality quality;
    uint64_t busy_until_us[2]; /* for each direction */
};

/* One direction of a connection. The counters are offsets in `bytes`. */
struct flow {
    struct tcp *tcp;
    enum direction direction;
    struct buffer bytes; /* everything that has been written */
    size_t sent, arrived, acknowledged, taken;
    uint64_t arrives_at, arrived_at; /* of the last packet sent, and of the last data received */
    bool ends, end_is_sent, has_ended;
    uint32_t backoff; /* the current retransmission timeout; 0: nothing was lost */
    bool awaits_retransmission;
};

struct tcp {
    unsigned number, member;
    size_t segment_size;
    struct flow flows[2];
    bool is_established;
    bool is_closed;       /* by the client */
    int error;            /* the errno for the client, or 0 */
    uint32_t timeout;     /* TCP_USER_TIMEOUT, with keepalive */
    uint64_t stuck_since; /* 0: packets pass */
    void *peer;           /* the node's state */
};

struct network {
    struct path *paths[MEMBERS];
    /* Returns false to refuse the connection. */
    bool (*accept)(struct tcp *tcp);
    /* Data has arrived at the node. */
    void (*receive)(struct tcp *tcp);
};

extern struct network network;

/* `segment_size` is 0 for the path's usual one. */
struct tcp *tcp_connect(unsigned member, size_t segment_size);
void tcp_write(struct flow *flow, const void *data, size_t size);
/* Closes the connection on the node's side. Data that it has not sent is lost. */
void tcp_hang_up(struct tcp *tcp);
void tcp_set_timeout(struct tcp *tcp, uint32_t timeout);

static inline size_t flow_unread(const struct flow *flow) {
    return flow->arrived - flow->taken;
}

static inline size_t flow_unacknowledged(const struct flow *flow) {
    return flow->bytes.size - flow->acknowledged;
}
