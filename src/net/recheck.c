#include "net/recheck.h"

#include "net/connection.h"

enum { TURN_NS = 5 * 1000 * 1000 };

void recheck_cancel(struct connection *c) {
    if (c->secure.recheck == RECHECK_QUEUED)
        LIST_REMOVE(&c->secure, recheck_entry);
    c->secure.recheck = RECHECK_NONE;
}

void connection_distrust(struct connection *c, const char *reason) {
    if (!c->closing && !c->finishing)
        c->events->distrusted(c, reason);
}

static bool recheck(struct connection *c) {
    const struct secure_rules *rules = &c->network->rules;
    const char *reason = tls_recheck(c->secure.tls, rules->credentials, rules->demand);

    recheck_cancel(c);
    if (reason)
        connection_distrust(c, reason);
    return !reason;
}

bool recheck_after_handshake(struct connection *c) {
    return c->secure.recheck == RECHECK_NONE || recheck(c);
}

static void recheck_some(struct turn_task *task) {
    struct network *network = container_of(task, struct network, recheck_task);
    uint64_t end = uv_hrtime() + TURN_NS;
    struct secure *next;

    while ((next = LIST_FIRST(&network->to_recheck)) && uv_hrtime() < end)
        recheck(container_of(next, struct connection, secure));
    if (next)
        network_at_turn_end(network, task);
}

void recheck_all(struct network *network) {
    struct connection *c;

    LIST_FOREACH (c, &network->connections, entry) {
        if (!c->secure.tls || c->secure.recheck != RECHECK_NONE)
            continue;
        c->secure.recheck =
            c->secure.state == SECURE_OPEN ? RECHECK_QUEUED : RECHECK_AFTER_HANDSHAKE;
        if (c->secure.recheck == RECHECK_QUEUED)
            LIST_INSERT_HEAD(&network->to_recheck, &c->secure, recheck_entry);
    }
    network->recheck_task.run = recheck_some;
    recheck_some(&network->recheck_task);
}
