#include "library/dial.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"

enum {
    DIAL_TIME_MS = 2000, /* an address that has not answered by then is that of no machine */
    NEXT_ADDRESS_MS = 250,
};

void dial_init(struct dial *dial, struct loop *loop,
               void (*done)(struct dial *dial, const struct endpoint *endpoint, int fd,
                            const char *reason)) {
    *dial = (struct dial){.loop = loop, .done = done, .looking = {.fd = -1}};
}

void dial_stop(struct dial *dial) {
    for (size_t i = 0; i < dial->count; i++)
        loop_close(dial->loop, &dial->attempts[i].source);
    loop_remove(dial->loop, &dial->looking);
    if (dial->numeric)
        freeaddrinfo(dial->numeric);
    if (dial->looked_up)
        dial->endpoint->lookup = lookup_free(dial->endpoint->lookup);
    dial_init(dial, dial->loop, dial->done);
}

static void finish(struct dial *dial, int fd, const char *reason) {
    const struct endpoint *endpoint = dial->endpoint;

    dial_stop(dial);
    dial->done(dial, endpoint, fd, reason);
}

/* ---- addresses ---- */

static void on_connected(struct source *source, uint32_t events) {
    struct dial_attempt *attempt = container_of(source, struct dial_attempt, source);
    struct dial *dial = attempt->dial;
    int fd = source->fd, error = 0;
    socklen_t size = sizeof error;

    (void)events;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
        error = errno;
    if (!error) {
        loop_remove(dial->loop, source);
        finish(dial, fd, NULL);
        return;
    }
    loop_close(dial->loop, source);
    dial->reason = strerror(error);
    dial->running--;
    loop_wake(dial->loop, 0);
}

static int try_address(struct dial *dial, const struct addrinfo *address) {
    struct dial_attempt *attempt = &dial->attempts[dial->count];
    int fd, on = 1, r;

    fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    *attempt = (struct dial_attempt){.source = {.fd = fd, .ready = on_connected}, .dial = dial};
    r = connect(fd, address->ai_addr, address->ai_addrlen) < 0 && errno != EINPROGRESS ? -errno : 0;
    if (r == 0)
        r = loop_add(dial->loop, &attempt->source, EPOLLOUT);
    if (r < 0) {
        close(fd);
        return r;
    }
    dial->count++;
    dial->running++;
    return 0;
}

/* ---- names ---- */

static void take_addresses(struct dial *dial, const struct addrinfo *list) {
    dial->next = list;
    dial->until = loop_now() + DIAL_TIME_MS;
    loop_wake(dial->loop, 0);
}

static void on_looked_up(struct source *source, uint32_t events) {
    struct dial *dial = container_of(source, struct dial, looking);
    const struct addrinfo *list;
    int r = lookup_result(dial->endpoint->lookup, &list);

    (void)events;
    loop_remove(dial->loop, source);
    dial->looked_up = true;
    if (r == 0)
        take_addresses(dial, list);
    else
        finish(dial, -1, gai_strerror(r));
}

static const char *look_up(struct dial *dial, const char *host, const char *port) {
    struct endpoint *endpoint = dial->endpoint;
    int r = 0;

    if (!endpoint->lookup)
        r = lookup_new(host, port, &endpoint->lookup, &endpoint->event);
    if (r == 0) {
        dial->looking = (struct source){.fd = endpoint->event, .ready = on_looked_up};
        r = loop_add(dial->loop, &dial->looking, EPOLLIN);
    }
    if (r < 0)
        dial->looking.fd = -1;
    return r < 0 ? strerror(-r) : NULL;
}

void dial_endpoint(struct dial *dial, struct endpoint *endpoint) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    char host[ADDRESS_MAX + 1], port_text[8];
    unsigned port;
    int r;

    check(!dial->endpoint && address_split(endpoint->address, host, &port) == 0);
    snprintf(port_text, sizeof port_text, "%u", port);
    dial->endpoint = endpoint;
    dial->until = loop_now() + DIAL_TIME_MS;
    r = getaddrinfo(host_is_localhost(host) ? NULL : host, port_text, &hints, &dial->numeric);
    if (r == 0)
        take_addresses(dial, dial->numeric);
    else if (r == EAI_NONAME)
        dial->reason = look_up(dial, host, port_text);
    else
        dial->reason = gai_strerror(r);
    loop_wake(dial->loop, dial->looking.fd >= 0 ? dial->until : 0);
}

void endpoint_deinit(struct endpoint *endpoint) {
    lookup_free(endpoint->lookup);
    free(endpoint->address);
}

/* ---- time ---- */

void dial_woken(struct dial *dial) {
    uint64_t now = loop_now();

    if (!dial->endpoint)
        return;
    while (dial->next && (dial->running == 0 || dial->next_at <= now)) {
        int r = try_address(dial, dial->next);

        dial->next = dial->count < DIAL_ADDRESSES_MAX ? dial->next->ai_next : NULL;
        dial->next_at = now + NEXT_ADDRESS_MS;
        if (r < 0)
            dial->reason = strerror(-r);
    }
    if (dial->until <= now)
        finish(dial, -1,
               dial->looking.fd >= 0 ? "Name resolution timed out" : "Connection timed out");
    else if (dial->running == 0 && dial->looking.fd < 0)
        finish(dial, -1, dial->reason);
    else
        loop_wake(dial->loop,
                  dial->next && dial->next_at < dial->until ? dial->next_at : dial->until);
}
