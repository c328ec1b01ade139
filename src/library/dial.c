#include "library/dial.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>

#include "base/address.h"
#include "base/check.h"
#include "base/memory.h"

enum { DIAL_TIME_MS = 2000 }; /* for resolving, and again for connecting */

void dial_stop(struct dial *dial) {
    if (!dial->done)
        return;
    loop_remove(dial->loop, &dial->source);
    dial->connector = connector_free(dial->connector);
    dial->done = NULL;
}

static void finish(struct dial *dial, int fd, const char *reason) {
    dial_cb done = dial->done;

    dial_stop(dial);
    done(dial, fd, reason);
}

static int wait_for(struct dial *dial, int fd, void (*ready)(struct source *, uint32_t)) {
    dial->source = (struct source){.fd = fd, .ready = ready};
    dial->until = loop_now() + DIAL_TIME_MS;
    return loop_add(dial->loop, &dial->source, EPOLLIN);
}

static void on_connector_ready(struct source *source, uint32_t events) {
    (void)events;
    dial_woken(container_of(source, struct dial, source));
}

/* Returns NULL, or the reason for a failure. */
static const char *start_connecting(struct dial *dial, const struct host_addresses *found) {
    int r;

    if (found->error)
        return gai_strerror(found->error);
    r = connector_new(found, dial->port, &dial->connector);
    if (r == 0)
        r = wait_for(dial, dial->connector->fd, on_connector_ready);
    return r < 0 ? strerror(-r) : NULL;
}

static void on_resolved(struct source *source, uint32_t events) {
    struct dial *dial = container_of(source, struct dial, source);

    (void)events;
    loop_remove(dial->loop, source);
    dial->reason = start_connecting(dial, lookup_result(dial->lookup));
    dial->lookup = lookup_free(dial->lookup);
    dial_woken(dial);
}

/* Returns NULL, or the reason for a failure. */
static const char *start_resolving(struct dial *dial, const char *host) {
    int r = dial->lookup ? 0 : lookup_new(host, &dial->lookup, &dial->lookup_fd);

    if (r == 0)
        r = wait_for(dial, dial->lookup_fd, on_resolved);
    return r < 0 ? strerror(-r) : NULL;
}

void dial_address(struct dial *dial, struct loop *loop, const char *address, dial_cb done) {
    struct host_addresses found;
    char host[ADDRESS_MAX + 1];

    check(!dial->done && address_split(address, host, &dial->port) == 0);
    dial->loop = loop;
    dial->done = done;
    dial->source.fd = -1;
    dial->reason = resolve_literal(host, &found) ? start_connecting(dial, &found)
                                                 : start_resolving(dial, host);
    loop_wake(dial->loop, dial->reason || dial->connector ? 0 : dial->until);
}

void dial_woken(struct dial *dial) {
    struct connector *connector = dial->connector;
    uint64_t now = loop_now();
    int r;

    if (!dial->done)
        return;
    if (dial->reason) {
        finish(dial, -1, dial->reason);
        return;
    }
    r = connector ? connector_step(connector, now) : -EINPROGRESS;
    if (r >= 0)
        finish(dial, r, NULL);
    else if (r != -EINPROGRESS)
        finish(dial, -1, strerror(-r));
    else if (dial->until <= now)
        finish(dial, -1, connector ? "Connection timed out" : "Name resolution timed out");
    else
        loop_wake(dial->loop, connector ? MIN(connector->next_at, dial->until) : dial->until);
}

void dial_deinit(struct dial *dial) {
    dial_stop(dial);
    lookup_free(dial->lookup);
}
