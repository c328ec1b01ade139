#include "network.h"

#include <errno.h>
#include <sys/param.h>

enum {
    PACKET_SIZE = 1400,
    HEADER_SIZE = 60,
    SMALL_PACKET_MAX = 1200,
    QUEUED_PACKETS = 4, /* how far a connection's window exceeds what fills its path */
    RETRANSMISSION_MIN = 200,
    RETRANSMISSION_MAX = 2 * MINUTE,
};

struct packet {
    struct flow *flow;
    size_t end;
    bool is_last;
};

struct network network;

/* ---- paths ---- */

static struct path *path_of(const struct tcp *tcp) {
    return network.paths[tcp->member];
}

static uint32_t round_trip(const struct tcp *tcp) {
    const struct quality *quality = &path_of(tcp)->quality;
    uint64_t grown = quality->round_trip + (world.now - quality->since) * quality->growth / SECOND;

    return quality->growth ? (uint32_t)MIN(grown, quality->round_trip_max) : quality->round_trip;
}

static uint32_t one_way(const struct tcp *tcp) {
    return (round_trip(tcp) + between(1, 1 + path_of(tcp)->quality.variation)) / 2;
}

static bool passes(const struct tcp *tcp, size_t size) {
    const struct quality *quality = &path_of(tcp)->quality;

    if (quality->is_cut || (quality->drops_large_packets && size > SMALL_PACKET_MAX))
        return false;
    return quality->gap == 0 || (world.now - quality->since) % quality->period >= quality->gap;
}

/* Queues a packet on the flow's path, and returns when it arrives. */
static uint64_t transmit(struct flow *flow, size_t size) {
    struct path *path = path_of(flow->tcp);
    uint64_t *busy_until = &path->busy_until_us[flow->direction], arrival;

    *busy_until = MAX(*busy_until, world.now * 1000);
    if (path->quality.rate > 0)
        *busy_until += (size + HEADER_SIZE) * 1000000 / path->quality.rate;
    arrival = *busy_until / 1000 + one_way(flow->tcp);
    flow->arrives_at = MAX(flow->arrives_at, arrival);
    return flow->arrives_at;
}

/* ---- data ---- */

static void send_packets(struct flow *flow);

static void acknowledge(void *data) {
    _cleanup_free_ struct packet *packet = data;

    packet->flow->acknowledged = MAX(packet->flow->acknowledged, packet->end);
    send_packets(packet->flow);
}

static void arrive(void *data) {
    struct packet *packet = data;
    struct flow *flow = packet->flow;

    flow->arrived = packet->end;
    flow->arrived_at = world.now;
    flow->has_ended = packet->is_last;
    world_at(world.now + one_way(flow->tcp), acknowledge, packet);
    if (flow->direction == TO_NODE)
        network.receive(flow->tcp);
}

static void retransmit(void *data) {
    struct flow *flow = data;

    flow->awaits_retransmission = false;
    send_packets(flow);
}

static bool is_window_full(const struct flow *flow) {
    uint64_t rate = path_of(flow->tcp)->quality.rate;
    uint64_t window = rate * round_trip(flow->tcp) / SECOND + (size_t)QUEUED_PACKETS * PACKET_SIZE;

    return rate > 0 && flow->sent - flow->acknowledged >= window;
}

static size_t next_size(const struct flow *flow) {
    return MIN(flow->bytes.size - flow->sent, flow->tcp->segment_size);
}

/* A lost packet holds up those after it, so the flow just waits for its retransmission. */
static void send_packets(struct flow *flow) {
    const struct tcp *tcp = flow->tcp;

    /* The kernel still delivers what a program has written before it closed the socket. */
    if (flow->awaits_retransmission || tcp->error ||
        (tcp->is_closed && flow->direction == TO_CLIENT))
        return;
    while ((next_size(flow) > 0 || flow->ends != flow->end_is_sent) && !is_window_full(flow)) {
        size_t size = next_size(flow);
        struct packet packet = {.flow = flow, .end = flow->sent + size, .is_last = size == 0};

        if (!passes(tcp, size)) {
            flow->backoff = flow->backoff ? MIN(2 * flow->backoff, RETRANSMISSION_MAX)
                                          : RETRANSMISSION_MIN + round_trip(tcp);
            flow->awaits_retransmission = true;
            world_at(world.now + flow->backoff, retransmit, flow);
            return;
        }
        flow->backoff = 0;
        flow->sent = packet.end;
        flow->end_is_sent = packet.is_last;
        world_at(transmit(flow, size), arrive, xmemdup(&packet, sizeof packet));
    }
}

void tcp_write(struct flow *flow, const void *data, size_t size) {
    if (flow->ends)
        return;
    buffer_append(&flow->bytes, data, size);
    send_packets(flow);
}

void tcp_hang_up(struct tcp *tcp) {
    struct flow *flow = &tcp->flows[TO_CLIENT];

    flow->bytes.size = flow->sent;
    flow->ends = true;
    send_packets(flow);
}

/* ---- connecting ---- */

static void take_reply(void *data) {
    struct tcp *tcp = data;

    tcp->is_established = tcp->peer != NULL;
    tcp->error = tcp->peer ? 0 : ECONNREFUSED;
}

static void take_syn(void *data) {
    struct tcp *tcp = data;

    if (!network.accept(tcp))
        trace("connection %u is refused", tcp->number);
    world_at(transmit(&tcp->flows[TO_CLIENT], 0), take_reply, tcp);
}

static void send_syn(void *data) {
    struct tcp *tcp = data;
    struct flow *flow = &tcp->flows[TO_NODE];

    if (tcp->is_closed)
        return;
    if (passes(tcp, 0)) {
        flow->backoff = 0;
        world_at(transmit(flow, 0), take_syn, tcp);
        return;
    }
    flow->backoff = flow->backoff ? 2 * flow->backoff : SECOND;
    world_at(world.now + flow->backoff, send_syn, tcp);
}

struct tcp *tcp_connect(unsigned member, size_t segment_size) {
    static unsigned count;
    struct tcp *tcp = xcalloc(1, sizeof *tcp);

    tcp->number = ++count;
    tcp->member = member;
    tcp->segment_size = segment_size ?: PACKET_SIZE;
    tcp->flows[TO_NODE] = (struct flow){.tcp = tcp, .direction = TO_NODE};
    tcp->flows[TO_CLIENT] = (struct flow){.tcp = tcp, .direction = TO_CLIENT};
    trace("connection %u dials member %u", tcp->number, member);
    send_syn(tcp);
    return tcp;
}

/* ---- keepalive ---- */

static void probe(void *data) {
    struct tcp *tcp = data;
    const struct flow *flow = &tcp->flows[TO_NODE];

    if (tcp->timeout == 0 || tcp->is_closed)
        return;
    if (passes(tcp, 0) && !flow->awaits_retransmission)
        tcp->stuck_since = 0;
    else if (tcp->stuck_since == 0)
        tcp->stuck_since = world.now;
    if (tcp->stuck_since && world.now >= tcp->stuck_since + tcp->timeout)
        tcp->error = ETIMEDOUT;
    else
        world_at(world.now + SECOND, probe, tcp);
}

void tcp_set_timeout(struct tcp *tcp, uint32_t timeout) {
    bool was_probing = tcp->timeout > 0;

    tcp->timeout = timeout;
    tcp->stuck_since = 0;
    if (!was_probing)
        probe(tcp);
}
