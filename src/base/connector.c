#include "base/connector.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/memory.h"

enum { NEXT_ADDRESS_MS = 250 };

int connector_new(const struct host_addresses *found, unsigned port, struct connector **ret) {
    struct connector *c;
    int fd = epoll_create1(EPOLL_CLOEXEC);

    if (fd < 0)
        return -errno;
    c = xmalloc(sizeof *c);
    *c = (struct connector){.fd = fd, .found = *found, .port = port, .last_error = -EHOSTUNREACH};
    for (size_t i = 0; i < found->count; i++)
        c->sockets[i] = -1;
    *ret = c;
    return 0;
}

/* Closes the sockets without removing them from the epoll set, because a forked process may still
 * be using that set. */
struct connector *connector_free(struct connector *c) {
    if (!c)
        return NULL;
    for (size_t i = 0; i < c->found.count; i++)
        if (c->sockets[i] >= 0)
            close(c->sockets[i]);
    close(c->fd);
    free(c);
    return NULL;
}

static void note_failure(struct connector *c, size_t index, int error) {
    c->errors[index] = c->last_error = error;
    c->next_at = 0;
}

/* Returns the socket or a negative errno. */
static int open_socket(const struct connector *c, size_t index) {
    struct sockaddr_storage address = c->found.addresses[index];
    struct epoll_event event = {.events = EPOLLOUT, .data.u64 = index};
    int fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), r;

    if (fd < 0)
        return -errno;
    if (address.ss_family == AF_INET6)
        ((struct sockaddr_in6 *)&address)->sin6_port = htons((uint16_t)c->port);
    else
        ((struct sockaddr_in *)&address)->sin_port = htons((uint16_t)c->port);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if ((connect(fd, (struct sockaddr *)&address, sizeof address) == 0 || errno == EINPROGRESS) &&
        epoll_ctl(c->fd, EPOLL_CTL_ADD, fd, &event) == 0)
        return fd;
    r = -errno;
    close(fd);
    return r;
}

static void start_attempt(struct connector *c, size_t index, uint64_t now) {
    int fd = open_socket(c, index);

    c->tried[index] = true;
    c->next_at = now + NEXT_ADDRESS_MS;
    if (fd >= 0)
        c->sockets[index] = fd;
    else
        note_failure(c, index, fd);
}

/* Removes an attempt's socket from the epoll set, and returns the socket. If the process has
 * forked, close() alone would leave the socket in the set. */
static int end_attempt(struct connector *c, size_t index) {
    int fd = c->sockets[index];

    epoll_ctl(c->fd, EPOLL_CTL_DEL, fd, NULL);
    c->sockets[index] = -1;
    return fd;
}

static void cancel_attempts(struct connector *c) {
    for (size_t i = 0; i < c->found.count; i++)
        if (c->sockets[i] >= 0) {
            close(end_attempt(c, i));
            c->tried[i] = false;
        }
    c->next_at = 0;
}

/* Ends the attempts that have a result. Returns the first connected socket, or -1. */
static int take_results(struct connector *c) {
    struct epoll_event event;

    while (epoll_wait(c->fd, &event, 1, 0) == 1) {
        size_t index = (size_t)event.data.u64;
        int fd = end_attempt(c, index), error = 0;

        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) < 0)
            error = errno;
        if (error == 0) {
            c->connected = index;
            cancel_attempts(c);
            return fd;
        }
        close(fd);
        note_failure(c, index, -error);
    }
    return -1;
}

int connector_step(struct connector *c, uint64_t now) {
    bool in_flight = false, untried = false;
    int fd = take_results(c);

    for (size_t i = 0; i < c->found.count; i++) {
        if (fd < 0 && !c->tried[i] && c->next_at <= now)
            start_attempt(c, i, now);
        in_flight |= c->sockets[i] >= 0;
        untried |= !c->tried[i];
    }
    if (!untried)
        c->next_at = CONNECTOR_NEVER;
    if (fd >= 0)
        return fd;
    return in_flight ? -EINPROGRESS : c->last_error;
}

void connector_repeat(struct connector *c, uint64_t now) {
    start_attempt(c, c->connected, now);
}
