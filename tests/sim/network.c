#include "network.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "names.h"
#include "node/node.h"
#include "oracle.h"
#include "net/frame.h"
#include "net/peer/liveness.h"
#include "second_clusters.h"
#include "strays.h"

enum {
    LEARNED_IDLE = 5 * SECOND,
    BACKOFF_MIN = 50 * MS,
    BACKOFF_MAX = 2000 * MS,
    GOOD_AFTER = 1 * SECOND,
    DEAD_AFTER = 6 * SECOND,
    LINK_BULK_MAX = LINK_QUEUE_SIZE_MAX,
    PART_EVERY = 20 * MS,
    WATCH_EVERY = 250 * MS,
    KERNEL_BYTES = 4096, /* of bulk messages, which nothing overtakes on a narrow path */
};

/* What is sent: a frame, as src/net/peer sends it, but whole messages. */
struct message {
    struct message *next;
    uint64_t time;   /* not before */
    uint64_t begins; /* bulk: when its first part arrives; UINT64_MAX: it arrives whole */
    uint64_t leaves; /* bulk: when it stops counting as backlog, if it has not arrived */
    uint64_t behind; /* urgent: the number of bulk messages that must arrive first */
    bool damaged;
    bool trickles; /* its time may still be brought forward */
    uint8_t *data;
    size_t size;
};

struct stream {
    struct message *first, **last;
    size_t bytes;
    uint64_t arrived; /* messages */
    bool pumping;
    struct frame_reader reader;
    struct connection *connection;
    struct happening happening;
};

/* One TCP connection. Stays in memory until the process ends: events may still name it. */
struct connection {
    uint64_t number;
    struct machine *from, *to; /* to NULL: nobody was there */
    uint64_t from_life, to_life;
    struct link *link;  /* at from; NULL once broken */
    bool admitted;      /* to has it among its incoming ones */
    uint64_t member_id; /* of from */
    struct stream streams[2];
    uint64_t busy_until;        /* with bulk messages, on a narrow path */
    struct happening happening; /* of the dial, then of the end */
    struct failure failure;
    struct identity identity; /* what the welcome says */
    bool is_dead;             /* see network_lose() */
    bool is_unresolved;       /* the name that was dialled */
    uint64_t arrived_at;      /* when a ping would last have reached `to` */
    struct liveness liveness;
    struct happening watch;
    struct connection *next;
};

struct link {
    struct link *next;
    struct machine *machine;
    struct peer peer;                 /* where it is dialled now */
    char configured[ADDRESS_MAX + 1]; /* by set_peers(); empty: not at all */
    enum { LINK_WAITING, LINK_DIALLING, LINK_UP } state;
    bool learned;
    uint64_t failures, up_since, last_used, generation, epoch;
    struct connection *connection;
};

struct incoming {
    struct incoming *next;
    struct connection *connection;
    uint64_t member_id;
    char peer_address[ADDRESS_MAX + 1];
};

struct asking {
    struct asking *next;
    struct machine *machine, *target;
    uint64_t life;
    identify_cb identify; /* one of the two is set */
    announce_cb announce;
    void *data;
    struct happening happening;
};

struct network_options network_options = {.delay_low = 50, .delay_high = 30 * MS};

static bool blocked[MACHINES_MAX + 1][MACHINES_MAX + 1];
static uint64_t blocked_since[MACHINES_MAX + 1][MACHINES_MAX + 1];
static struct path {
    uint64_t bandwidth, distance; /* see network_narrow() */
    uint64_t sent;
    uint64_t trickle; /* see network_trickle() */
} paths[MACHINES_MAX + 1][MACHINES_MAX + 1];
static struct connection *connections;
static uint64_t connection_count, last_epoch;
static struct network_figures figures;

static struct machine *machine_of(struct host *host) {
    return container_of(host, struct machine, host.base);
}

static uint64_t delay(void) {
    return chance_latency(network_options.delay_low, network_options.delay_high);
}

/* ---- links ---- */

static struct link *find_link(const struct machine *machine, uint64_t member_id) {
    for (struct link *link = machine->links; link; link = link->next)
        if (link->peer.member_id == member_id)
            return link;
    return NULL;
}

static struct incoming *find_incoming(const struct machine *machine, uint64_t member_id) {
    for (struct incoming *incoming = machine->incoming; incoming; incoming = incoming->next)
        if (incoming->member_id == member_id)
            return incoming;
    return NULL;
}

static size_t count_learned(const struct machine *machine) {
    size_t count = 0;

    for (const struct link *link = machine->links; link; link = link->next)
        count += link->learned;
    return count;
}

struct redial {
    struct happening happening;
    struct machine *machine;
    uint64_t life, member_id, generation;
};

static void dial(struct link *link);
static void set_learned(struct link *link);

static void redial(struct happening *happening) {
    struct redial *timer = container_of(happening, struct redial, happening);
    struct link *link =
        timer->life == timer->machine->life ? find_link(timer->machine, timer->member_id) : NULL;

    if (link && link->generation == timer->generation && link->state == LINK_WAITING)
        dial(link);
    free(timer);
}

static void dial_after(struct link *link, uint64_t microseconds) {
    struct redial *timer = xcalloc(1, sizeof *timer);

    timer->machine = link->machine;
    timer->life = link->machine->life;
    timer->member_id = link->peer.member_id;
    timer->generation = ++link->generation;
    link->state = LINK_WAITING;
    world_after(microseconds, &timer->happening, redial);
}

/* What the member's own link says, then what the configuration says. */
static void try_the_other_address(struct link *link) {
    const struct incoming *incoming = find_incoming(link->machine, link->peer.member_id);

    if (link->learned)
        return;
    if (strcmp(link->peer.address, link->configured) != 0)
        strcpy(link->peer.address, link->configured);
    else if (incoming)
        strcpy(link->peer.address, incoming->peer_address);
}

static void lost(struct link *link) {
    uint64_t pause = BACKOFF_MIN;

    if (link->state == LINK_UP && world_now() - link->up_since >= GOOD_AFTER)
        link->failures = 0;
    link->failures++;
    link->connection = NULL;
    try_the_other_address(link);
    for (uint64_t i = 1; i < link->failures && pause < BACKOFF_MAX; i++)
        pause *= 2;
    dial_after(link, pause / 2 + chance_below(pause / 2 + 1));
}

static void clear_stream(struct stream *stream) {
    while (stream->first) {
        struct message *message = stream->first;

        stream->first = message->next;
        free(message->data);
        free(message);
    }
    stream->last = &stream->first;
    stream->bytes = 0;
    frame_reader_deinit(&stream->reader);
}

static void remove_link(struct link *link);

/* The acceptor's side ends. */
static void leave_incoming(struct connection *connection) {
    struct machine *to = connection->to;

    if (!connection->admitted)
        return;
    connection->admitted = false;
    for (struct incoming **p = &to->incoming; *p; p = &(*p)->next) {
        struct incoming *incoming = *p;
        struct link *link;

        if (incoming->connection != connection)
            continue;
        *p = incoming->next;
        free(incoming);
        link = find_link(to, connection->member_id);
        if (link && link->learned && !find_incoming(to, connection->member_id))
            remove_link(link);
        break;
    }
}

/* Both sides learn at once that the connection is gone. */
static void break_connection(struct connection *connection) {
    struct link *link = TAKE(connection->link);

    clear_stream(&connection->streams[0]);
    clear_stream(&connection->streams[1]);
    if (link)
        lost(link);
    leave_incoming(connection);
}

/* The dialler closes its side. Takes NULL. */
static void hang_up(struct connection *connection) {
    if (!connection)
        return;
    connection->link = NULL;
    if (!connection->is_dead)
        break_connection(connection);
}

static void close_incoming(struct connection *connection) {
    if (connection->is_dead)
        leave_incoming(connection);
    else
        break_connection(connection);
}

static void remove_link(struct link *link) {
    struct connection *connection = TAKE(link->connection);

    for (struct link **p = &link->machine->links; *p; p = &(*p)->next)
        if (*p == link) {
            *p = link->next;
            break;
        }
    free(link);
    hang_up(connection);
}

static struct link *add_link(struct machine *machine, const struct peer *peer, bool learned) {
    struct link *link = xcalloc(1, sizeof *link);

    link->machine = machine;
    link->peer = *peer;
    link->last_used = world_now();
    if (!learned)
        strcpy(link->configured, peer->address);
    link->next = machine->links;
    machine->links = link;
    if (learned)
        set_learned(link);
    dial(link);
    return link;
}

static struct link *dial_back(struct machine *machine, const struct incoming *incoming) {
    struct peer peer = {.member_id = incoming->member_id};

    if (count_learned(machine) >= LINKS_LEARNED_MAX)
        return NULL;
    strcpy(peer.address, incoming->peer_address);
    return add_link(machine, &peer, true);
}

/* ---- dead connections ---- */

static bool is_cut(const struct machine *a, const struct machine *b) {
    return network_blocked(a->number, b->number) || network_blocked(b->number, a->number);
}

static bool is_intact(const struct connection *connection) {
    return !connection->is_dead && connection->admitted &&
           connection->to_life == connection->to->life;
}

/* Whether a probe would now be answered or refused. */
static bool gets_reaction(const struct link *link) {
    const struct machine *there = names_find(link->peer.address, link->peer.member_id);

    return names_resolve(link->machine, link->peer.address) &&
           (!there || (!machine_paused(there) && !is_cut(link->machine, there)));
}

/* Pings, receipts and probes take no time, unless they have to wait for a fault to end. */
static void check_liveness(struct connection *connection) {
    struct liveness *liveness = &connection->liveness;
    struct link *link = connection->link;
    uint64_t now = machine_clock(link->machine);

    if (is_intact(connection) && !machine_paused(connection->to) &&
        !is_cut(connection->from, connection->to)) {
        connection->arrived_at = world_now();
        node_note_alive(connection->to->node, connection->member_id);
        node_note_alive(connection->from->node, link->peer.member_id);
        if (liveness->state != LIVENESS_CONFIRMED)
            liveness_confirm(liveness, now);
    }
    if (liveness->state == LIVENESS_PROBING && gets_reaction(link))
        liveness_note_reaction(liveness, now);
    if (now - liveness->since >= HELLO_TIMEOUT_MS)
        liveness_end_probe(liveness, now);
    if (liveness_next(liveness, now) != LIVENESS_GIVE_UP)
        return;
    must(!is_intact(connection), "%s gives up a link to %s that is not dead", link->machine->name,
         connection->to->name);
    record("%s gives up its dead link to %s", link->machine->name, connection->to->name);
    hang_up(connection);
    lost(link);
    machine_turn(connection->from);
}

static void on_watch(struct happening *happening) {
    struct connection *connection = container_of(happening, struct connection, watch);

    if (!connection->link)
        return;
    world_after(WATCH_EVERY, happening, on_watch);
    if (!machine_paused(connection->from))
        check_liveness(connection);
}

static void start_watching(struct connection *connection) {
    connection->arrived_at = world_now();
    liveness_confirm(&connection->liveness, machine_clock(connection->from));
    world_after(WATCH_EVERY, &connection->watch, on_watch);
}

/* After a dial that was rejected. */
static void close_silent_incoming(const struct link *link) {
    const struct incoming *incoming = find_incoming(link->machine, link->peer.member_id);

    if (incoming && !link->learned &&
        world_now() - incoming->connection->arrived_at >= PING_OVERDUE_MS * MS)
        close_incoming(incoming->connection);
}

/* ---- dialling ---- */

static void on_welcome(struct happening *happening) {
    struct connection *connection = container_of(happening, struct connection, happening);
    struct link *link = connection->link;

    if (!link)
        return;
    if (machine_paused(link->machine)) {
        world_at(link->machine->paused_until, happening, on_welcome);
        return;
    }
    if (network_options.has_proxies && connection->failure.code != ERROR_OK &&
        connection->failure.code != ERROR_TIMEOUT && !connection->is_unresolved)
        close_silent_incoming(link);
    if (connection->failure.code != ERROR_OK && connection->identity.member_id != 0)
        node_meet(link->machine->node, &connection->identity);
    if (connection->failure.code == ERROR_OK && !connection->admitted)
        failure_set(&connection->failure, ERROR_UNAVAILABLE, "The link broke.");
    if (connection->failure.code == ERROR_OK)
        (void)node_check_welcome(link->machine->node, &connection->identity, link->peer.member_id,
                           &connection->failure);
    if (connection->failure.code != ERROR_OK) {
        remark("%s: no link to %s: %s", link->machine->name, link->peer.address,
               connection->failure.message);
        node_link_failed(link->machine->node, &link->peer, &connection->failure);
        second_clusters_check_refusal(link->machine, &connection->failure);
        break_connection(connection);
        return;
    }
    record("%s is linked to %s", link->machine->name, connection->to->name);
    link->state = LINK_UP;
    link->epoch = ++last_epoch;
    link->up_since = world_now();
    if (network_options.has_proxies)
        start_watching(connection);
    machine_turn(link->machine);
}

/* Dials anew. */
static void look_elsewhere(struct link *link, const char *address) {
    struct connection *connection = TAKE(link->connection);

    strcpy(link->peer.address, address);
    link->failures = 0;
    hang_up(connection);
    dial_after(link, 0);
}

static void incoming_up(struct connection *connection, const struct identity *from) {
    struct machine *to = connection->to;
    struct incoming *older = find_incoming(to, from->member_id);
    struct incoming *incoming = xcalloc(1, sizeof *incoming);
    struct link *link;

    incoming->connection = connection;
    incoming->member_id = from->member_id;
    strcpy(incoming->peer_address, from->peer_address);
    incoming->next = to->incoming;
    to->incoming = incoming;
    connection->admitted = true;
    connection->arrived_at = world_now();
    if (older)
        close_incoming(older->connection);
    link = find_link(to, from->member_id);
    if (!link) {
        dial_back(to, incoming);
    } else if (!link->learned && link->state != LINK_UP &&
               strcmp(link->peer.address, incoming->peer_address) != 0) {
        look_elsewhere(link, incoming->peer_address);
    } else if (link->learned && strcmp(link->peer.address, incoming->peer_address) != 0) {
        remove_link(link);
        dial_back(to, incoming);
    } else if (link->state == LINK_WAITING) {
        dial_after(link, 0);
    }
}

static void on_hello(struct happening *happening) {
    struct connection *connection = container_of(happening, struct connection, happening);
    struct machine *from = connection->from, *to = connection->to;
    const struct identity *identity;

    if (!connection->link)
        return;
    if (!to) {
        failure_set(&connection->failure, ERROR_UNAVAILABLE, "Nobody is there.");
        world_after(delay(), &connection->happening, on_welcome);
        return;
    }
    if (machine_paused(from) || machine_paused(to) || network_blocked(from->number, to->number) ||
        network_blocked(to->number, from->number)) {
        failure_set(&connection->failure, ERROR_TIMEOUT, "No answer.");
        world_after(HELLO_TIMEOUT_MS * MS, &connection->happening, on_welcome);
        return;
    }
    connection->to_life = to->life;
    if (!machine_up(to) || !names_lead_to(connection->link->peer.address, to)) {
        failure_set(&connection->failure, ERROR_UNAVAILABLE, "Connection refused.");
    } else {
        identity = node_identity(from->node);
        connection->member_id = identity->member_id;
        if (connection->link->peer.member_id != node_identity(to->node)->member_id)
            node_misdialled(to->node, identity, &connection->link->peer);
        if (to->second_cluster && identity->cluster_id != 0)
            second_clusters_check_call(to, &connection->link->peer);
        if (node_admit(to->node, identity, connection->link->peer.member_id,
                       &connection->failure) == 0)
            incoming_up(connection, identity);
        connection->identity = *node_identity(to->node);
    }
    world_after(delay(), &connection->happening, on_welcome);
    machine_turn(to);
}

static void init_stream(struct connection *connection, struct stream *stream) {
    stream->connection = connection;
    stream->last = &stream->first;
    stream->reader.kind = FRAME_CHECKED;
    stream->reader.frame_max = PEER_MESSAGE_SIZE_MAX;
}

static void dial(struct link *link) {
    struct connection *connection = xcalloc(1, sizeof *connection);
    bool resolves = names_resolve(link->machine, link->peer.address);
    struct machine *to = resolves ? names_find(link->peer.address, link->peer.member_id) : NULL;

    connection->is_unresolved = !resolves;
    connection->number = ++connection_count;
    connection->from = link->machine;
    connection->from_life = link->machine->life;
    connection->to = to;
    connection->link = link;
    init_stream(connection, &connection->streams[0]);
    init_stream(connection, &connection->streams[1]);
    connection->next = connections;
    connections = connection;
    link->state = LINK_DIALLING;
    link->connection = connection;
    world_after(delay(), &connection->happening, on_hello);
}

/* ---- messages ---- */

static void deliver(struct stream *stream, const uint8_t *data, size_t size) {
    struct connection *connection = stream->connection;
    struct machine *to = connection->to;
    const char *reason = "";

    if (strays_take(connection->from, to, connection->member_id, data, size)) {
        /* Snapshot chunks are sent again only in a new epoch. */
        if (connection->link && data[0] >> 3 == RAFTKV__V1__PEER_MESSAGE__BODY_SNAPSHOT_PART)
            connection->link->epoch = ++last_epoch;
        return;
    }
    if (node_receive(to->node, connection->member_id, data, size, &reason) == 0)
        return;
    record("%s refuses it: %s", to->name, reason);
    oracle_refused(connection->from, to, reason);
    break_connection(connection);
}

/* One bit is another one, or one byte. */
static void damage(struct message *message) {
    size_t position = chance_below(message->size);

    message->damaged = true;
    message->data[position] ^=
        (uint8_t)(chance_one_in(2) ? 1u << chance_below(8) : 1 + chance_below(255));
    figures.damaged++;
}

/* As connection.c reads. */
static void receive(struct stream *stream, const struct message *message) {
    struct connection *connection = stream->connection;
    const uint8_t *content;
    size_t size;
    int r;

    figures.messages++;
    record("%s > %s: %zu bytes, %02x%02x%02x%02x%s%s", connection->from->name, connection->to->name,
           message->size - FRAME_CHECKED_HEADER_SIZE, message->data[8], message->data[9],
           message->data[10], message->data[11], stream == &connection->streams[1] ? " !" : "",
           message->damaged ? ", damaged" : "");
    frame_reader_feed(&stream->reader, message->data, message->size);
    while ((r = frame_reader_next(&stream->reader, &content, &size)) == 1) {
        must(!message->damaged, "a damaged message is taken for a whole one");
        deliver(stream, content, size);
    }
    if (r == 0) {
        frame_reader_keep(&stream->reader);
        return;
    }
    must(message->damaged, "a message is taken for a damaged one");
    record("%s closes the link from %s", connection->to->name, connection->from->name);
    break_connection(connection);
}

static void pump(struct happening *happening);

static void schedule_pump(struct stream *stream) {
    if (stream->pumping || !stream->first)
        return;
    stream->pumping = true;
    world_at(stream->first->trickles
                 ? MIN(stream->first->time, world_now() + PART_EVERY)
                 : MIN(stream->first->time, MAX(stream->first->begins, world_now() + PART_EVERY)),
             &stream->happening, pump);
}

static void pump(struct happening *happening) {
    struct stream *stream = container_of(happening, struct stream, happening);
    struct connection *connection = stream->connection;
    struct message *message = stream->first;
    bool live = connection->admitted && connection->to_life == connection->to->life;

    stream->pumping = false;
    if (!message)
        return;
    if (!live || machine_paused(connection->to) ||
        network_blocked(connection->from->number, connection->to->number)) {
        /* It is repeated until somebody gives up. */
        stream->pumping = true;
        world_after(chance_between(5 * MS, 50 * MS), &stream->happening, pump);
        return;
    }
    if (message->trickles && world_now() < MIN(message->begins, message->time)) {
        schedule_pump(stream);
        return;
    }
    if (world_now() < message->time && message->begins != UINT64_MAX) {
        schedule_pump(stream);
        node_receive_part(connection->to->node, connection->member_id);
        machine_turn(connection->to);
        return;
    }
    if (message->behind > connection->streams[0].arrived) {
        stream->pumping = true;
        world_after(MS, &stream->happening, pump);
        return;
    }
    stream->arrived++;
    stream->first = message->next;
    if (!stream->first)
        stream->last = &stream->first;
    stream->bytes -= message->size;
    schedule_pump(stream);
    if (network_options.break_one_in && chance_one_in(network_options.break_one_in)) {
        record("the connection from %s to %s breaks", connection->from->name, connection->to->name);
        break_connection(connection);
    } else {
        if (connection->from->messages_to_damage > 0) {
            connection->from->messages_to_damage--;
            damage(message);
        }
        receive(stream, message);
        machine_turn(connection->to);
    }
    free(message->data);
    free(message);
}

/* Sets the times of a message that is about to be queued. */
static void plan(struct connection *connection, struct message *message, bool urgent) {
    struct path *path = &paths[connection->from->number][connection->to->number];
    uint64_t now = world_now(), duration, kernel, end;
    uint64_t bandwidth = path->trickle ?: path->bandwidth;
    bool is_unlimited =
        path->trickle != 0 || connection->from->number == network_options.large_window_of;

    path->sent += message->size;
    message->trickles = path->trickle != 0;
    message->begins = message->leaves = UINT64_MAX;
    if (urgent) {
        message->behind = connection->streams[0].arrived;
        for (const struct message *m = connection->streams[0].first; m && m->leaves <= now;
             m = m->next)
            message->behind++;
    }
    if (bandwidth == 0) {
        message->time = now + delay() + message->size / 100; /* 100 MB/s */
        return;
    }
    duration = message->size * SECOND / bandwidth;
    kernel = (is_unlimited ? LINK_BULK_MAX : KERNEL_BYTES) * (uint64_t)SECOND / bandwidth;
    connection->busy_until = MAX(connection->busy_until, now) + duration;
    end = urgent ? MIN(connection->busy_until, now + kernel + duration) : connection->busy_until;
    message->leaves = end - MIN(end, kernel);
    message->time = end + path->distance + delay();
    if (is_unlimited && !urgent)
        message->begins = message->time - duration;
}

static void host_send(struct host *host, uint64_t member_id, bool urgent, uint8_t *data,
                      size_t size) {
    struct machine *machine = machine_of(host);
    struct link *link = machine->ghost ? NULL : find_link(machine, member_id);
    struct incoming *incoming;
    struct stream *stream;
    struct message *message;

    if (!link && !machine->ghost && (incoming = find_incoming(machine, member_id)))
        link = dial_back(machine, incoming);
    if (link)
        link->last_used = world_now();
    if (!link || link->state != LINK_UP || link->connection->is_dead) {
        free(data);
        return;
    }
    if (!urgent && link->connection->streams[0].bytes + size > LINK_BULK_MAX) {
        link->epoch = ++last_epoch;
        free(data);
        return;
    }
    stream = &link->connection->streams[urgent];
    message = xcalloc(1, sizeof *message);
    *message = (struct message){.data = xmalloc(FRAME_CHECKED_HEADER_SIZE + size),
                                .size = FRAME_CHECKED_HEADER_SIZE + size};
    plan(link->connection, message, urgent);
    memcpy(message->data + FRAME_CHECKED_HEADER_SIZE, data, size);
    frame_put_header(FRAME_CHECKED, message->data, size);
    free(data);
    *stream->last = message;
    stream->last = &message->next;
    stream->bytes += message->size;
    schedule_pump(stream);
}

static size_t host_backlog(struct host *host, uint64_t member_id) {
    const struct link *link = find_link(machine_of(host), member_id);
    const struct stream *bulk;
    size_t bytes;

    if (!link || link->state != LINK_UP)
        return 0;
    bulk = &link->connection->streams[0];
    bytes = bulk->bytes;
    for (const struct message *m = bulk->first; m && m->leaves <= world_now(); m = m->next)
        bytes -= m->size;
    return bytes;
}

static bool host_linked(struct host *host, uint64_t member_id) {
    const struct link *link = find_link(machine_of(host), member_id);

    return link && link->state == LINK_UP;
}

static uint64_t host_link_epoch(struct host *host, uint64_t member_id) {
    const struct link *link = find_link(machine_of(host), member_id);

    return link ? link->epoch : 0;
}

static bool host_hears(struct host *host, uint64_t member_id) {
    return find_incoming(machine_of(host), member_id);
}

/* ---- whom to dial ---- */

static const struct peer *find_peer(const struct peer *peers, size_t count, uint64_t member_id) {
    for (size_t i = 0; i < count; i++)
        if (peers[i].member_id == member_id)
            return &peers[i];
    return NULL;
}

struct idling {
    struct happening happening;
    struct machine *machine;
    uint64_t life, member_id;
};

/* A learned link that nobody uses ends. */
static void on_idle(struct happening *happening) {
    struct idling *idling = container_of(happening, struct idling, happening);
    struct link *link = idling->life == idling->machine->life
                            ? find_link(idling->machine, idling->member_id)
                            : NULL;

    if (link && link->learned && world_now() - link->last_used >= LEARNED_IDLE)
        remove_link(link);
    else if (link && link->learned) {
        world_at(link->last_used + LEARNED_IDLE, &idling->happening, on_idle);
        return;
    }
    free(idling);
}

static void set_learned(struct link *link) {
    struct idling *idling = xcalloc(1, sizeof *idling);

    link->learned = true;
    idling->machine = link->machine;
    idling->life = link->machine->life;
    idling->member_id = link->peer.member_id;
    world_after(LEARNED_IDLE, &idling->happening, on_idle);
}

static void configure(struct link *link, const char *address) {
    if (strcmp(link->configured, address) == 0)
        return;
    strcpy(link->configured, address);
    if (strcmp(link->peer.address, address) != 0)
        look_elsewhere(link, address);
}

static void host_set_peers(struct host *host, const struct peer *peers, size_t count) {
    struct machine *machine = machine_of(host);
    struct link *next;

    if (machine->ghost)
        return;
    for (struct link *link = machine->links; link; link = next) {
        const struct peer *peer = find_peer(peers, count, link->peer.member_id);

        next = link->next;
        if (!peer && !link->learned) {
            if (find_incoming(machine, link->peer.member_id))
                set_learned(link);
            else
                remove_link(link);
        } else if (peer) {
            link->learned = false;
            strcpy(link->peer.name, peer->name);
            configure(link, peer->address);
        }
    }
    for (size_t i = 0; i < count; i++)
        if (!find_link(machine, peers[i].member_id))
            add_link(machine, &peers[i], false);
}

/* ---- questions ---- */

static void forget_asking(struct asking *asking) {
    for (struct asking **p = &asking->machine->askings; *p; p = &(*p)->next)
        if (*p == asking) {
            *p = asking->next;
            return;
        }
}

static void fail_asking(struct asking *asking, const char *reason) {
    struct failure failure;

    failure_set(&failure, ERROR_UNAVAILABLE, "%s", reason);
    if (asking->identify)
        asking->identify(asking->data, NULL, &failure);
    else
        asking->announce(asking->data, NULL, &failure);
}

static void note_announcement(struct machine *machine, const struct announce_reply *reply) {
    figures.announcements++;
    if (node_identity(machine->node)->cluster_id == 0 && reply->said.code == ERROR_OK)
        machine->heard_until = world_now() + JOIN_KEPT_MS * (uint64_t)MS;
}

static void answer_asking(struct happening *happening) {
    struct asking *asking = container_of(happening, struct asking, happening);
    struct machine *machine = asking->machine, *target = asking->target;
    struct announce_reply reply;

    if (asking->life != machine->life) {
        free(asking);
        return;
    }
    if (machine_paused(machine)) {
        world_at(machine->paused_until, happening, answer_asking);
        return;
    }
    forget_asking(asking);
    if (!target || !machine_up(target) || network_blocked(machine->number, target->number) ||
        network_blocked(target->number, machine->number)) {
        fail_asking(asking, "Nobody answers there.");
    } else if (asking->identify) {
        asking->identify(asking->data, node_identity(target->node), NULL);
    } else {
        struct identity from = *node_identity(machine->node);

        from.certified = true;
        node_announced(target->node, &from, &reply);
        note_announcement(machine, &reply);
        machine_turn(target);
        asking->announce(asking->data, &reply, NULL);
    }
    free(asking);
    machine_turn(machine);
}

static void ask(struct machine *machine, const char *address, uint64_t timeout_ms,
                struct asking *asking) {
    bool reachable;

    asking->machine = machine;
    asking->target = names_resolve(machine, address) ? names_find(address, 0) : NULL;
    asking->life = machine->life;
    asking->next = machine->askings;
    machine->askings = asking;
    reachable = asking->target && !network_blocked(machine->number, asking->target->number) &&
                !network_blocked(asking->target->number, machine->number);
    world_after(reachable ? 2 * delay() : timeout_ms * MS, &asking->happening, answer_asking);
}

static void host_identify(struct host *host, const char *address, uint64_t timeout_ms,
                          identify_cb callback, void *data) {
    struct asking *asking;
    struct failure failure;

    if (machine_of(host)->ghost) {
        failure_set(&failure, ERROR_UNAVAILABLE, "This node is being stopped.");
        callback(data, NULL, &failure);
        return;
    }
    asking = xcalloc(1, sizeof *asking);
    asking->identify = callback;
    asking->data = data;
    ask(machine_of(host), address, timeout_ms, asking);
}

static void host_announce(struct host *host, const char *address, uint64_t timeout_ms,
                          announce_cb callback, void *data) {
    struct asking *asking;

    if (machine_of(host)->ghost)
        return;
    asking = xcalloc(1, sizeof *asking);
    asking->announce = callback;
    asking->data = data;
    ask(machine_of(host), address, timeout_ms, asking);
}

void network_fail_askings(struct machine *machine) {
    while (machine->askings) {
        struct asking *asking = machine->askings;

        machine->askings = asking->next;
        asking->life = 0; /* freed when its time comes */
        fail_asking(asking, "This node is being stopped.");
    }
}

void network_attach(struct host *host) {
    host->send = host_send;
    host->backlog = host_backlog;
    host->linked = host_linked;
    host->link_epoch = host_link_epoch;
    host->hears = host_hears;
    host->set_peers = host_set_peers;
    host->identify = host->search = host_identify;
    host->announce = host_announce;
}

/* ---- faults ---- */

struct noticing {
    struct happening happening;
    struct connection *connection;
};

static void notice(struct happening *happening) {
    struct noticing *noticing = container_of(happening, struct noticing, happening);

    break_connection(noticing->connection);
    machine_turn(noticing->connection->from);
    if (noticing->connection->to)
        machine_turn(noticing->connection->to);
    free(noticing);
}

void network_drop(struct machine *machine) {
    while (machine->links) {
        struct link *link = machine->links;

        machine->links = link->next;
        if (link->connection)
            link->connection->link = NULL;
        free(link);
    }
    while (machine->incoming) {
        struct incoming *incoming = machine->incoming;

        machine->incoming = incoming->next;
        incoming->connection->admitted = false;
        free(incoming);
    }
    for (struct connection *c = connections; c; c = c->next) {
        struct noticing *noticing;

        if ((c->from != machine && c->to != machine) || (!c->link && !c->admitted) || c->is_dead)
            continue;
        clear_stream(&c->streams[0]);
        clear_stream(&c->streams[1]);
        noticing = xcalloc(1, sizeof *noticing);
        noticing->connection = c;
        world_after(chance_latency(100, DEAD_AFTER), &noticing->happening, notice);
    }
}

void network_break(unsigned a, unsigned b) {
    for (struct connection *c = connections; c; c = c->next)
        if (c->to && ((c->from->number == a && c->to->number == b) ||
                      (c->from->number == b && c->to->number == a)))
            break_connection(c);
}

void network_break_one_way(unsigned from, unsigned to) {
    for (struct connection *c = connections; c; c = c->next)
        if (c->to && c->from->number == from && c->to->number == to)
            break_connection(c);
}

void network_lose(unsigned from, unsigned to) {
    for (struct connection *c = connections; c; c = c->next) {
        if (!c->link || c->link->state != LINK_UP || c->from->number != from ||
            c->to->number != to)
            continue;
        record("a proxy loses the connection from %s to %s", c->from->name, c->to->name);
        c->is_dead = true;
        clear_stream(&c->streams[0]);
        clear_stream(&c->streams[1]);
    }
}

bool network_delivers(const struct machine *from, uint64_t member_id) {
    const struct link *link = from ? find_link(from, member_id) : NULL;

    return link && link->state == LINK_UP && is_intact(link->connection);
}

bool network_blocked(unsigned from, unsigned to) {
    return blocked[from][to];
}

struct giving_up {
    struct happening happening;
    unsigned from, to;
    uint64_t since;
};

static void give_up(struct happening *happening) {
    struct giving_up *g = container_of(happening, struct giving_up, happening);

    if (blocked[g->from][g->to] && blocked_since[g->from][g->to] == g->since) {
        record("connections between n%u and n%u time out", g->from, g->to);
        network_break(g->from, g->to);
    }
    free(g);
}

void network_block(unsigned from, unsigned to, bool block) {
    struct giving_up *g;

    if (blocked[from][to] == block)
        return;
    blocked[from][to] = block;
    if (!block)
        return;
    blocked_since[from][to] = world_now();
    g = xcalloc(1, sizeof *g);
    *g = (struct giving_up){.from = from, .to = to, .since = world_now()};
    world_after(chance_between(DEAD_AFTER / 2, DEAD_AFTER), &g->happening, give_up);
}

void network_heal(void) {
    memset(blocked, 0, sizeof blocked);
}

void network_narrow(unsigned from, unsigned to, uint64_t bandwidth, uint64_t distance) {
    paths[from][to].bandwidth = bandwidth;
    paths[from][to].distance = distance;
}

static void hasten(struct connection *connection) {
    connection->busy_until = world_now();
    for (size_t i = 0; i < 2; i++)
        for (struct message *m = connection->streams[i].first; m; m = m->next)
            m->time = MIN(m->time, world_now());
}

void network_trickle(unsigned from, unsigned to, uint64_t bandwidth) {
    paths[from][to].trickle = bandwidth;
    for (struct connection *c = connections; c && bandwidth == 0; c = c->next)
        if (c->from->number == from && c->to && c->to->number == to)
            hasten(c);
}

void network_widen_all(void) {
    for (unsigned from = 1; from <= MACHINES_MAX; from++)
        for (unsigned to = 1; to <= MACHINES_MAX; to++)
            network_narrow(from, to, 0, 0);
}

uint64_t network_sent(unsigned from, unsigned to) {
    return paths[from][to].sent;
}

const struct network_figures *network_figures(void) {
    return &figures;
}
