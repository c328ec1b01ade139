#include "net/listen.h"

#include <errno.h>
#include <linux/filter.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/journal.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/socket_address.h"

static void on_closed(uv_handle_t *handle) {
    struct listener *listener = handle->data;

    network_release(listener->network);
}

/* See socket(7), SO_ATTACH_FILTER; what it is given of a segment begins with TCP's header. */
static void ignore_new_connections(int fd) {
    enum { FLAGS_AT = 13, SYN = 0x02 };
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, FLAGS_AT),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, SYN, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
    };
    struct sock_fprog program = {.len = sizeof filter / sizeof *filter, .filter = filter};

    /* Without it, who connects in the last moment is reset. */
    (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program);
}

void listener_shut(struct listener *listener) {
    uv_os_fd_t fd;

    for (size_t i = 0; listener->open && i < listener->count; i++)
        if (uv_fileno((uv_handle_t *)&listener->sockets[i], &fd) == 0)
            ignore_new_connections(fd);
}

void listener_close(struct listener *listener) {
    if (!listener->open)
        return;
    listener->open = false;
    for (size_t i = 0; i < listener->count; i++)
        uv_close((uv_handle_t *)&listener->sockets[i], on_closed);
}

int listener_accept(struct listener *listener, uv_tcp_t *to) {
    return uv_accept(listener->waiting, (uv_stream_t *)to);
}

static void say_not_accepted(const struct listener *listener, const char *reason) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CONNECTION_NOT_ACCEPTED);

    journal_field(&event, "RAFTKV_PORT=%u", listener->port);
    journal_with(LOG_WARNING, event.fields, "Cannot accept a connection on port %u: %s.",
                 listener->port, reason);
}

static void on_connection(uv_stream_t *stream, int status) {
    struct listener *listener = stream->data;

    if (!listener->open)
        return;
    if (status < 0) {
        say_not_accepted(listener, uv_strerror(status));
        return;
    }
    listener->waiting = stream;
    listener->network->accepting = listener->schemes[(uv_tcp_t *)stream - listener->sockets];
    listener->incoming(listener);
}

/* ---- binding ---- */

int listen_bind_socket(int fd, const struct sockaddr_storage *address) {
    const int on = 1, off = 0;

    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0)
        return -errno;
    /* The IPv6 wildcard takes IPv4 too. */
    if (address->ss_family == AF_INET6 &&
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) < 0)
        return -errno;
    return bind(fd, (const struct sockaddr *)address, sizeof *address) < 0 ? -errno : 0;
}

static int bind_one(const struct sockaddr_storage *address, bool is_trial, int *ret_fd) {
    int fd, r;

    fd = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    if (is_trial)
        ignore_new_connections(fd);
    r = listen_bind_socket(fd, address);
    if (r == 0 && listen(fd, LISTEN_BACKLOG) < 0)
        r = -errno;
    if (r < 0) {
        close(fd);
        return r;
    }
    *ret_fd = fd;
    return 0;
}

static void close_all(struct listen_sockets *sockets) {
    while (sockets->count > 0)
        close(sockets->fds[--sockets->count]);
}

static struct sockaddr_storage address_of(int fd) {
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;

    check(getsockname(fd, (struct sockaddr *)&address, &size) == 0);
    return address;
}

static bool same_schemes(struct schemes a, struct schemes b) {
    return a.http == b.http && a.https == b.https;
}

/*
 * Adds a socket for the address, unless one covers it. It replaces those that it covers itself,
 * because the kernel allows no overlap. That would extend a scheme to other addresses, so with
 * different schemes only equal addresses share a socket, and others fail to bind. A port of 0 is
 * set to the one that was chosen.
 */
static int add_socket(struct listen_sockets *sockets, struct sockaddr_storage *address,
                      struct schemes schemes) {
    size_t kept = 0;
    int r;

    for (size_t i = 0; i < sockets->count; i++) {
        struct sockaddr_storage bound = address_of(sockets->fds[i]);
        struct schemes *other = &sockets->schemes[i];

        if (!covers(&bound, address))
            continue;
        if (same_schemes(*other, schemes))
            return 0;
        if (covers(address, &bound) && (other->http || other->https) &&
            (schemes.http || schemes.https)) {
            *other = (struct schemes){true, true};
            return 0;
        }
    }
    for (size_t i = 0; i < sockets->count; i++) {
        struct sockaddr_storage bound = address_of(sockets->fds[i]);

        if (covers(address, &bound) && same_schemes(sockets->schemes[i], schemes)) {
            close(sockets->fds[i]);
            continue;
        }
        sockets->schemes[kept] = sockets->schemes[i];
        sockets->fds[kept++] = sockets->fds[i];
    }
    sockets->count = kept;
    check(kept < LISTEN_SOCKETS_MAX);
    sockets->schemes[kept] = schemes;
    r = bind_one(address, sockets->is_trial, &sockets->fds[kept]);
    if (r == 0)
        *address = address_of(sockets->fds[sockets->count++]);
    return r;
}

/* At every address that this machine has, of this family or of any. */
static int bind_all(const struct host_addresses *found, int family, unsigned port,
                    struct schemes schemes, struct listen_sockets *sockets) {
    int r = -EADDRNOTAVAIL;
    bool any = false;

    for (size_t i = 0; i < found->count; i++) {
        struct sockaddr_storage address = found->addresses[i];

        if (family != AF_UNSPEC && address.ss_family != family)
            continue;
        *port_of(&address) = htons((uint16_t)port);
        r = add_socket(sockets, &address, schemes);
        if (r == -EADDRNOTAVAIL || r == -EAFNOSUPPORT)
            continue;
        /* In use or not allowed: listening elsewhere only would hide it. */
        if (r < 0)
            return r;
        /* Where any port will do, it is the same one at all addresses. */
        port = ntohs(*port_of(&address));
        any = true;
    }
    return any ? 0 : r;
}

/* The empty host is every address of the machine, which one IPv6 socket can be. */
static int bind_wildcard(const struct host_addresses *found, unsigned port, struct schemes schemes,
                         struct listen_sockets *sockets) {
    int r = bind_all(found, AF_INET6, port, schemes, sockets);

    return r == -EADDRNOTAVAIL || r == -EAFNOSUPPORT
               ? bind_all(found, AF_INET, port, schemes, sockets)
               : r;
}

static int refuse_address(const char *address, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "'%.300s' is not a valid listen address; use HOST:PORT.", address);
}

static int bind_address(const char *url, struct listen_sockets *sockets,
                        struct failure *failure) {
    enum url_scheme scheme;
    const char *address = address_without_scheme(url, &scheme);
    const struct schemes schemes = {scheme == SCHEME_HTTP, scheme == SCHEME_HTTPS};
    struct host_addresses found;
    char host[ADDRESS_MAX + 1];
    unsigned port;
    int r;

    if (address_split(address, host, &port) < 0)
        return refuse_address(address, failure);
    resolve_host(host, &found);
    if (found.error)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot listen on %s: %s.", address,
                           gai_strerror(found.error));
    r = host[0] ? bind_all(&found, AF_UNSPEC, port, schemes, sockets)
                : bind_wildcard(&found, port, schemes, sockets);
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot listen on %s: %s.", address,
                           strerror(-r));
    return 0;
}

static int bind_list(const char *addresses, bool is_trial, struct listen_sockets *ret,
                     struct failure *failure) {
    char address[ADDRESS_MAX + 1];

    ret->count = 0;
    ret->held = false;
    ret->is_trial = is_trial;
    for (const char *rest = addresses; address_list_next(&rest, address);) {
        int r = bind_address(address, ret, failure);

        if (r != 0) {
            close_all(ret);
            return r;
        }
    }
    return ret->count > 0 ? 0 : refuse_address(addresses, failure);
}

int listen_bind(const char *addresses, struct listen_sockets *ret, struct failure *failure) {
    return bind_list(addresses, false, ret, failure);
}

/* The sockets really listen, because only then does the kernel find conflicts between them. */
int listen_check(const char *const *lists, size_t count, struct failure *failure) {
    _cleanup_free_ struct listen_sockets *sockets = xcalloc(count, sizeof *sockets);
    int r = 0;

    for (size_t i = 0; r == 0 && i < count; i++)
        if (lists[i][0])
            r = bind_list(lists[i], true, &sockets[i], failure);
    for (size_t i = 0; i < count; i++)
        close_all(&sockets[i]);
    return r;
}

void listener_start(struct listener *listener) {
    for (size_t i = 0; i < listener->count; i++)
        check(uv_listen((uv_stream_t *)&listener->sockets[i], LISTEN_BACKLOG, on_connection) == 0);
}

static void open_socket(struct listener *listener, uv_tcp_t *tcp, int fd) {
    struct sockaddr_storage name;
    int size = sizeof name;

    check(uv_tcp_init(listener->network->loop, tcp) == 0);
    tcp->data = listener;
    network_hold(listener->network);
    check(uv_tcp_open(tcp, fd) == 0);
    check(uv_tcp_getsockname(tcp, (struct sockaddr *)&name, &size) == 0);
    if (listener->port == 0)
        listener->port = ntohs(*port_of(&name));
    listener->only_loopback = listener->only_loopback && socket_address_is_loopback(&name);
    if (listener->schemes[tcp - listener->sockets].http && !socket_address_is_loopback(&name))
        listener->exposes_http = true;
}

void listener_open(struct listener *listener, struct network *network,
                   const struct listen_sockets *sockets,
                   void (*incoming)(struct listener *listener)) {
    *listener = (struct listener){.network = network,
                                  .incoming = incoming,
                                  .count = sockets->count,
                                  .only_loopback = true,
                                  .open = true};
    for (size_t i = 0; i < sockets->count; i++) {
        listener->schemes[i] = sockets->schemes[i];
        open_socket(listener, &listener->sockets[i], sockets->fds[i]);
    }
    if (!sockets->held)
        listener_start(listener);
}
