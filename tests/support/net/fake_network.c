#include "fake_network.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/connector.h"
#include "base/memory.h"
#include "net/connection.h"

enum {
    ARP_TIMEOUT_MS = 3000,
    UNANSWERED_MS = 600,
    WINDOW_FRAMES = 64, /* a sender times out when the receiver has this many unread frames */
    HOUR_MS = 3600 * 1000,
    FIRST_ADDRESS = 0x0a000000,
};

struct packet {
    STAILQ_ENTRY(packet) entry;
    uint64_t arrives_at;
    size_t size;
    uint8_t data[];
};

struct end {
    struct fake_machine *machine;
    struct end *other;
    const struct fake_machine *neighbour; /* its kernel acknowledges what this end sends */
    struct connection *connection;
    uint64_t dead_after;
    STAILQ_HEAD(, packet) unread;
    size_t unread_count, delivered;
    int status; /* reported after the unread packets; 0: the connection is open */
};

/* A TCP connection, or the two that a proxy joins. */
struct path {
    TAILQ_ENTRY(path) entry;
    int fd;
    enum { PATH_CONNECTING, PATH_AT_PROXY, PATH_QUEUED, PATH_ACCEPTED, PATH_FAILED } state;
    uint64_t since;
    const struct fake_machine *proxy;
    struct connector *connector;
    uv_poll_t *poll; /* NULL once the connector has reported its result */
    int error;
    struct end dialler, acceptor;
};

/* Something that happens later: either a callback of a libuv handle, or the result of a name
 * lookup. */
struct event {
    TAILQ_ENTRY(event) entry;
    uint64_t time;
    uv_handle_t *handle; /* is closed if it has a close_cb, and is woken otherwise */
    resolver_cb resolved;
    void *data;
    struct host_addresses found;
};

struct fake_network fake_network;

static const struct fake_machine central_machine;
static TAILQ_HEAD(, path) paths = TAILQ_HEAD_INITIALIZER(paths);
static TAILQ_HEAD(, event) events = TAILQ_HEAD_INITIALIZER(events);
static struct path *accepting;
static uint64_t random_seed;
static int last_fd;

static struct fake_machine *machine_of(uv_loop_t *loop) {
    return container_of(loop, struct fake_machine, loop);
}

static bool is_off_for(const struct fake_machine *machine, uint64_t milliseconds) {
    return machine->off_since != 0 && fake_network.now - machine->off_since >= milliseconds;
}

static struct path *find_path(int fd) {
    struct path *path = TAILQ_FIRST(&paths);

    while (path->fd != fd)
        path = TAILQ_NEXT(path, entry);
    return path;
}

static struct event *add_event(uint64_t delay) {
    struct event *event = xcalloc(1, sizeof *event);

    event->time = fake_network.now + delay;
    TAILQ_INSERT_TAIL(&events, event, entry);
    return event;
}

/* ---- libuv ---- */

uint64_t uv_now(const uv_loop_t *loop) {
    (void)loop;
    return fake_network.now;
}

uint64_t uv_hrtime(void) {
    return fake_network.now * 1000000;
}

int uv_random(uv_loop_t *loop, uv_random_t *request, void *buffer, size_t size, unsigned flags,
              uv_random_cb done) {
    (void)loop, (void)request, (void)flags, (void)done;
    check(size == sizeof random_seed);
    random_seed = random_seed * 6364136223846793005u + 1;
    memcpy(buffer, &random_seed, size);
    return 0;
}

void uv_close(uv_handle_t *handle, uv_close_cb closed) {
    struct event *event;

    handle->close_cb = closed;
    TAILQ_FOREACH (event, &events, entry) {
        if (event->handle == handle)
            return;
    }
    add_event(0)->handle = handle;
}

int uv_async_init(uv_loop_t *loop, uv_async_t *handle, uv_async_cb woken) {
    (void)loop;
    handle->async_cb = woken;
    return 0;
}

int uv_async_send(uv_async_t *handle) {
    add_event(0)->handle = (uv_handle_t *)handle;
    return 0;
}

int uv_poll_init(uv_loop_t *loop, uv_poll_t *handle, int fd) {
    struct path *path = find_path(fd);

    path->poll = handle;
    path->dialler.machine = machine_of(loop);
    path->acceptor.neighbour = path->proxy ?: path->dialler.machine;
    return 0;
}

int uv_poll_start(uv_poll_t *handle, int wanted, uv_poll_cb ready) {
    (void)wanted;
    handle->poll_cb = ready;
    return 0;
}

static void attach(struct end *end, uv_tcp_t *tcp) {
    end->connection = container_of(tcp, struct connection, tcp);
    tcp->data = end;
}

int uv_tcp_open(uv_tcp_t *tcp, uv_os_sock_t fd) {
    attach(&find_path(fd)->dialler, tcp);
    return 0;
}

/* ---- names ---- */

static struct host_addresses address_of(unsigned machine) {
    struct host_addresses found = {.count = 1};
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(FIRST_ADDRESS + machine)};

    memcpy(&found.addresses[0], &address, sizeof address);
    return found;
}

bool resolve_literal(const char *host, struct host_addresses *ret) {
    struct in_addr address;

    if (inet_pton(AF_INET, host, &address) != 1)
        return false;
    *ret = address_of(ntohl(address.s_addr) - FIRST_ADDRESS);
    return true;
}

int resolver_start(const char *host, resolver_cb done, void *data) {
    enum fake_dns dns = fake_network.dns;
    struct event *event = add_event(dns == DNS_TIMES_OUT ? fake_network.dns_timeout : 0);

    event->resolved = done;
    event->data = data;
    if (dns == DNS_WORKS)
        event->found = address_of((unsigned)(host[strlen("machine")] - '0'));
    else
        event->found.error = dns == DNS_TIMES_OUT ? EAI_AGAIN : EAI_NONAME;
    return 0;
}

int resolver_start_reverse(const char *address, resolver_cb done, void *data) {
    (void)address, (void)done, (void)data;
    return -ENOSYS;
}

/* ---- networks, deadlines and listeners ---- */

void network_init(struct network *network, uv_loop_t *loop) {
    *network = (struct network){.loop = loop, .live = 1};
    machine_of(loop)->network = network;
}

void network_hold(struct network *network) {
    network->live++;
}

void network_release(struct network *network) {
    if (--network->live == 0)
        network->closed(network->closed_data);
}

void network_close(struct network *network, void (*closed)(void *data), void *data) {
    machine_of(network->loop)->network = NULL;
    network->closed = closed;
    network->closed_data = data;
    network_release(network);
}

void deadline_start(struct network *network, struct deadline *deadline, uint64_t milliseconds) {
    deadline_stop(deadline);
    deadline->time = fake_network.now + milliseconds;
    deadline->active = true;
    LIST_INSERT_HEAD(&network->deadlines, deadline, entry);
}

void deadline_stop(struct deadline *deadline) {
    if (deadline->active)
        LIST_REMOVE(deadline, entry);
    deadline->active = false;
}

int listen_bind(const char *addresses, struct listen_sockets *ret, struct failure *failure) {
    (void)addresses, (void)failure;
    ret->count = 0;
    return 0;
}

void listener_open(struct listener *listener, struct network *network,
                   const struct listen_sockets *sockets,
                   void (*incoming)(struct listener *listener)) {
    (void)sockets;
    listener->network = network;
    listener->incoming = incoming;
    machine_of(network->loop)->listener = listener;
}

int listener_accept(struct listener *listener, uv_tcp_t *to) {
    (void)listener;
    attach(&accepting->acceptor, to);
    return 0;
}

void listener_close(struct listener *listener) {
    struct fake_machine *machine = machine_of(listener->network->loop);
    struct path *path;

    machine->listener = NULL;
    TAILQ_FOREACH (path, &paths, entry) {
        if (path->state == PATH_QUEUED && path->acceptor.machine == machine && !machine->off_since)
            path->dialler.status = UV_ECONNRESET;
    }
}

/* ---- connectors ---- */

static void init_end(struct end *end, struct end *other) {
    end->other = other;
    STAILQ_INIT(&end->unread);
}

int connector_new(const struct host_addresses *found, unsigned port, struct connector **ret) {
    struct path *path = xcalloc(1, sizeof *path);
    struct sockaddr_in address;

    (void)port;
    memcpy(&address, &found->addresses[0], sizeof address);
    init_end(&path->dialler, &path->acceptor);
    init_end(&path->acceptor, &path->dialler);
    path->fd = ++last_fd;
    path->since = fake_network.now;
    path->acceptor.machine = &fake_network.machines[ntohl(address.sin_addr.s_addr) - FIRST_ADDRESS];
    if (fake_network.proxies != PROXIES_NONE)
        path->proxy =
            fake_network.proxies == PROXIES_LOCAL ? path->acceptor.machine : &central_machine;
    path->dialler.neighbour = path->proxy ?: path->acceptor.machine;
    path->connector = xcalloc(1, sizeof *path->connector);
    path->connector->fd = path->fd;
    path->connector->found = *found;
    path->connector->next_at = CONNECTOR_NEVER;
    TAILQ_INSERT_TAIL(&paths, path, entry);
    *ret = path->connector;
    return 0;
}

struct connector *connector_free(struct connector *connector) {
    struct path *path;

    if (!connector)
        return NULL;
    path = find_path(connector->fd);
    path->poll = NULL;
    free(TAKE(path->connector));
    return NULL;
}

int connector_step(struct connector *connector, uint64_t now) {
    struct path *path = find_path(connector->fd);

    (void)now;
    if (path->state == PATH_CONNECTING)
        return -EINPROGRESS;
    if (!TAKE(path->poll))
        return -EHOSTUNREACH; /* no address is left */
    connector->errors[0] = path->error;
    return path->error ?: path->fd;
}

/* ---- connections ---- */

void connection_init(struct connection *connection, struct network *network,
                     const struct connection_events *handlers, enum frame_kind kind,
                     size_t frame_max) {
    (void)kind, (void)frame_max;
    connection->network = network;
    connection->events = handlers;
    LIST_INSERT_HEAD(&network->connections, connection, entry);
    network_hold(network);
}

int connection_start(struct connection *connection, enum connection_way way,
                     unsigned dead_after_s) {
    struct end *end = connection->tcp.data;

    (void)way;
    end->dead_after = dead_after_s * UINT64_C(1000);
    return 0;
}

void connection_send(struct connection *connection, const ProtobufCMessage *message) {
    struct end *receiver = ((struct end *)connection->tcp.data)->other;
    struct packet *packet = xmalloc(sizeof *packet + protobuf_c_message_get_packed_size(message));

    packet->size = protobuf_c_message_pack(message, packet->data);
    packet->arrives_at = fake_network.now + fake_network.round_trip / 2;
    STAILQ_INSERT_TAIL(&receiver->unread, packet, entry);
    receiver->unread_count++;
}

void connection_touch(struct connection *connection) {
    connection->task.queued = true;
}

bool connection_unanswered(const struct connection *connection) {
    const struct end *end = connection->tcp.data;

    return end->other->unread_count > 0 && is_off_for(end->neighbour, UNANSWERED_MS);
}

static void on_connection_closed(uv_handle_t *handle) {
    struct connection *connection = container_of((uv_tcp_t *)handle, struct connection, tcp);
    struct network *network = connection->network;

    connection->events->closed(connection);
    network_release(network);
}

void connection_close(struct connection *connection) {
    struct end *end = connection->tcp.data;

    if (connection->closing)
        return;
    connection->closing = true;
    end->connection = NULL;
    if (!end->machine->off_since)
        end->other->status = UV_EOF;
    LIST_REMOVE(connection, entry);
    uv_close((uv_handle_t *)&connection->tcp, on_connection_closed);
}

void connection_finish(struct connection *connection) {
    connection_close(connection);
}

void connection_close_all(struct network *network) {
    while (!LIST_EMPTY(&network->connections))
        connection_close(LIST_FIRST(&network->connections));
}

/* ---- the steps ---- */

bool fake_network_backlog_is_full(const struct fake_machine *machine) {
    return machine->queued >= fake_network.backlog;
}

/* Returns 0 if the acceptor's kernel has queued the connection, or a negative errno. */
static int reach_acceptor(struct path *path, uint64_t timeout) {
    struct fake_machine *machine = path->acceptor.machine;
    uint64_t waited = fake_network.now - path->since;

    if (machine->off_since && fake_network.has_arp && waited >= ARP_TIMEOUT_MS)
        return -EHOSTUNREACH;
    if (!machine->off_since && !machine->listener)
        return -ECONNREFUSED;
    if (machine->off_since || fake_network_backlog_is_full(machine))
        return waited >= timeout ? -ETIMEDOUT : -EINPROGRESS;
    machine->queued++;
    path->state = PATH_QUEUED;
    return 0;
}

static void advance_connecting(struct path *path) {
    int r;

    if (fake_network.now - path->since < fake_network.round_trip)
        return;
    if (path->proxy && !path->proxy->off_since) {
        path->state = PATH_AT_PROXY;
        return;
    }
    r = reach_acceptor(path, FAKE_SYN_TIMEOUT_MS);
    if (r == 0 || r == -EINPROGRESS)
        return;
    path->state = PATH_FAILED;
    path->error = r;
}

static void close_at_proxy(struct path *path) {
    path->state = PATH_FAILED;
    path->dialler.status = path->acceptor.status = UV_EOF;
}

static void advance_proxy(struct path *path) {
    uint64_t keepalive = fake_network.proxy_keepalive;

    if (path->state == PATH_AT_PROXY) {
        int r = reach_acceptor(path, fake_network.proxy_connect_timeout);

        if (r != 0 && r != -EINPROGRESS)
            close_at_proxy(path);
    } else if (keepalive && (is_off_for(path->dialler.machine, keepalive) ||
                             is_off_for(path->acceptor.machine, keepalive))) {
        close_at_proxy(path);
    }
}

static struct packet *take_packet(struct end *end) {
    struct packet *packet = STAILQ_FIRST(&end->unread);

    STAILQ_REMOVE_HEAD(&end->unread, entry);
    end->unread_count--;
    return packet;
}

static bool is_broken(const struct end *end) {
    return fake_network.breaks_after != 0 && end->delivered >= fake_network.breaks_after;
}

/* Delivers the pending events of this end. Each callback may close the connection. */
static void advance_end(struct end *end) {
    if (!end->connection || end->machine->is_paused)
        return;
    while (end->connection && end->unread_count > 0 && !is_broken(end) &&
           STAILQ_FIRST(&end->unread)->arrives_at <= fake_network.now) {
        _cleanup_free_ struct packet *packet = take_packet(end);

        end->delivered += packet->size;
        fake_network.delivered += packet->size;
        if (end->connection->events->arrived)
            end->connection->events->arrived(end->connection);
        end->connection->events->frame(end->connection, packet->data, packet->size);
    }
    if (is_off_for(end->neighbour, end->dead_after) || end->other->unread_count >= WINDOW_FRAMES)
        end->status = UV_ETIMEDOUT;
    if (is_broken(end))
        end->status = UV_ECONNRESET;
    if (end->connection && end->status != 0 && (end->status != UV_EOF || end->unread_count == 0))
        end->connection->events->ended(end->connection, end->status);
    if (end->connection && end->connection->task.queued) {
        end->connection->task.queued = false;
        end->connection->events->turn(end->connection);
    }
}

static void advance_path(struct path *path) {
    struct fake_machine *target = path->acceptor.machine;

    if (path->state == PATH_CONNECTING)
        advance_connecting(path);
    else if (path->proxy && !path->proxy->off_since)
        advance_proxy(path);
    if (path->state != PATH_CONNECTING && path->poll && !path->dialler.machine->is_paused)
        path->poll->poll_cb(path->poll, 0, UV_READABLE);
    if (path->state == PATH_QUEUED && target->listener && !target->is_paused) {
        path->state = PATH_ACCEPTED;
        accepting = path;
        target->listener->incoming(target->listener);
    }
    advance_end(&path->acceptor);
    advance_end(&path->dialler);
}

static void free_if_unused(struct path *path) {
    if (path->connector || path->dialler.connection || path->acceptor.connection)
        return;
    while (path->dialler.unread_count > 0)
        free(take_packet(&path->dialler));
    while (path->acceptor.unread_count > 0)
        free(take_packet(&path->acceptor));
    TAILQ_REMOVE(&paths, path, entry);
    free(path);
}

static bool run_due_event(void) {
    _cleanup_free_ struct event *event = TAILQ_FIRST(&events);

    while (event && event->time > fake_network.now)
        event = TAILQ_NEXT(event, entry);
    if (!event)
        return false;
    TAILQ_REMOVE(&events, event, entry);
    if (!event->handle)
        event->resolved(event->data, &event->found);
    else if (event->handle->close_cb)
        event->handle->close_cb(event->handle);
    else
        ((uv_async_t *)event->handle)->async_cb((uv_async_t *)event->handle);
    return true;
}

static bool run_due_deadline(struct network *network) {
    struct deadline *deadline = LIST_FIRST(&network->deadlines);

    while (deadline && deadline->time > fake_network.now)
        deadline = LIST_NEXT(deadline, entry);
    if (!deadline)
        return false;
    deadline_stop(deadline);
    deadline->passed(deadline);
    return true;
}

static void advance_machine(struct fake_machine *machine) {
    if (!machine->network || machine->is_paused)
        return;
    machine->queued = 0;
    while (run_due_deadline(machine->network))
        continue;
}

void fake_network_step(void) {
    struct path *path, *next;

    fake_network.now += FAKE_STEP_MS;
    for (size_t i = 0; i < FAKE_MACHINES; i++)
        advance_machine(&fake_network.machines[i]);
    for (path = TAILQ_FIRST(&paths); path; path = next) {
        advance_path(path);
        next = TAILQ_NEXT(path, entry);
        free_if_unused(path);
    }
    while (run_due_event())
        continue;
}

void fake_network_power_off(struct fake_machine *machine) {
    machine->off_since = fake_network.now;
}

void fake_network_restart_proxies(void) {
    struct path *path;

    TAILQ_FOREACH (path, &paths, entry) {
        if (path->state != PATH_CONNECTING && path->proxy && !path->proxy->off_since)
            close_at_proxy(path);
    }
}

/* The time moves ahead instead of being reset, so that the results that lookup.c has cached
 * expire. */
void fake_network_start(uint64_t seed) {
    uint64_t now = (fake_network.now / HOUR_MS + 2) * HOUR_MS;

    fake_network = (struct fake_network){.now = now, .backlog = LISTEN_BACKLOG};
    random_seed = seed;
}

void fake_network_stop(void) {
    while (!TAILQ_EMPTY(&paths) || !TAILQ_EMPTY(&events))
        fake_network_step();
}
