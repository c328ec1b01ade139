#include "raftkvctl/proxy/endpoint.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/environment.h"
#include "base/resolver.h"
#include "base/socket_address.h"
#include "base/socket_owner.h"
#include "base/utf8.h"

#define UNIX_SCHEME "unix://"

static int new_socket(int family) {
    return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

/* An address in use counts as a wrong argument, so that the unit does not restart. It would
 * otherwise take the address as soon as its holder, such as another proxy, restarts. */
static int cannot_listen(const char *address, int error, struct failure *failure) {
    if (error == EADDRINUSE)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Cannot listen on %.200s, which is in use. Choose another address with "
                           "--listen=, or for raftkv-proxy@.service with Environment=LISTEN=.",
                           address);
    return failure_set(failure, ERROR_UNAVAILABLE, "Cannot listen on %.200s: %s.", address,
                       strerror(error));
}

/* Whether the path is a socket that a process has left behind. */
static bool is_stale(const struct sockaddr_un *address) {
    _cleanup_close_ int fd = new_socket(AF_UNIX);
    struct stat status;

    return fd >= 0 && lstat(address->sun_path, &status) == 0 && S_ISSOCK(status.st_mode) &&
           connect(fd, (const struct sockaddr *)address, sizeof *address) < 0 &&
           errno == ECONNREFUSED;
}

static int open_unix(struct proxy_endpoint *endpoint, const char *given, struct failure *failure) {
    _cleanup_free_ char *path = absolute_path(given);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const size_t size = strlen(path);

    if (size >= sizeof address.sun_path || !utf8_is_text((uint8_t *)path, size) ||
        strpbrk(path, ",\n"))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "--listen= needs a path of at most %zu bytes of UTF-8, without a comma "
                           "or a newline, but it is %.200s.",
                           sizeof address.sun_path - 1, path);
    memcpy(address.sun_path, path, size);
    if (is_stale(&address))
        unlink(path);
    endpoint->fd = new_socket(AF_UNIX);
    /* Linux gives the file the socket's mode, so it is private from the start. */
    if (endpoint->fd < 0 || fchmod(endpoint->fd, 0600) < 0 ||
        bind(endpoint->fd, (struct sockaddr *)&address, sizeof address) < 0)
        return cannot_listen(path, errno, failure);
    endpoint->url = xasprintf(UNIX_SCHEME "%s", path);
    endpoint->path = endpoint->url + strlen(UNIX_SCHEME);
    return 0;
}

static int open_tcp(struct proxy_endpoint *endpoint, const char *given, struct failure *failure) {
    char text[ADDRESS_MAX + 1];
    struct host_addresses found;
    struct sockaddr_storage *address = &found.addresses[0];
    const char *host;
    unsigned port;
    int r = address_split(given, text, &port);

    host = r == 0 && host_is_localhost(text) ? "127.0.0.1" : text;
    if (r < 0 || !host_is_numeric(host) || !resolve_literal(host, &found) ||
        !socket_address_is_loopback(address))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "--listen= takes a loopback address such as 127.0.0.1:23790, or a path "
                           "with a slash, but not \"%.100s\". The proxy serves only this machine.",
                           given);
    r = socket_owner_probe();
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "The kernel does not tell who owns a TCP connection (%s). Allow "
                           "AF_NETLINK and load the module tcp_diag, or use --listen=PATH.",
                           strerror(-r));
    *port_of(address) = htons((uint16_t)port);
    endpoint->fd = new_socket(address->ss_family);
    /* Accepted sockets inherit TCP_NODELAY. */
    if (endpoint->fd < 0 ||
        setsockopt(endpoint->fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) < 0 ||
        setsockopt(endpoint->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) < 0 ||
        bind(endpoint->fd, (struct sockaddr *)address, sizeof *address) < 0 ||
        getsockname(endpoint->fd, (struct sockaddr *)address, &(socklen_t){sizeof *address}) < 0)
        return cannot_listen(given, errno, failure);
    endpoint->url = xasprintf(address->ss_family == AF_INET6 ? "http://[%s]:%u" : "http://%s:%u",
                              host, ntohs(*port_of(address)));
    return 0;
}

int proxy_endpoint_open(struct proxy_endpoint *endpoint, const char *address,
                        struct failure *failure) {
    const bool is_path = strchr(address, '/') && !strstr(address, "://");
    int r;

    *endpoint = (struct proxy_endpoint){.fd = -1};
    r = (is_path ? open_unix : open_tcp)(endpoint, address, failure);
    if (r == 0 && listen(endpoint->fd, SOMAXCONN) < 0)
        return cannot_listen(address, errno, failure);
    return r;
}

int proxy_endpoint_accept(const struct proxy_endpoint *endpoint, const char **ret_objection) {
    const int fd = accept4(endpoint->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    enum socket_owner owner;

    if (fd < 0)
        return -errno;
    owner = endpoint->path ? SOCKET_OWNER_TRUSTED : socket_owner_of_peer(fd);
    if (owner == SOCKET_OWNER_TRUSTED)
        return fd;
    close(fd);
    if (owner == SOCKET_OWNER_GONE) /* as after a check whether the port is open */
        return -ECONNABORTED;
    *ret_objection = socket_owner_objection(owner);
    return -EACCES;
}

void proxy_endpoint_close(struct proxy_endpoint *endpoint) {
    if (endpoint->path)
        unlink(endpoint->path);
    if (endpoint->fd >= 0)
        close(endpoint->fd);
    free(endpoint->url);
    *endpoint = (struct proxy_endpoint){.fd = -1};
}
