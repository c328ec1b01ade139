/* Follows changes over TCP, where libraftkv handles failover. This file also has the helpers that
 * are shared with the D-Bus implementation. */
#include <poll.h>
#include <stdio_ext.h>
#include <sys/signalfd.h>

#include "library/internal.h"
#include "raftkvctl/transport/follow.h"
#include "raftkvctl/transport/transport.h"

enum { FOREVER_MS = 1000 * 1000 * 1000 };

struct tcp_follow {
    struct follow *follow;
    struct failure *failure;
    const struct raftkv_client *client;
    int result; /* non-zero once the watch has ended */
};

int follow_catch_signals(sigset_t *ret_mask) {
    sigset_t ending;
    int fd;

    signal(SIGPIPE, SIG_IGN);
    sigemptyset(&ending);
    sigaddset(&ending, SIGINT);
    sigaddset(&ending, SIGTERM);
    fd = signalfd(-1, &ending, SFD_CLOEXEC);
    if (fd >= 0)
        sigprocmask(SIG_BLOCK, &ending, ret_mask);
    return fd;
}

bool follow_flush(FILE *file) {
    if (fflush(file) == 0)
        return true;
    if (errno == EPIPE) {
        __fpurge(file);
        clearerr(file);
    }
    return false;
}

/* Calls follow->wake if its time has come. Returns false if that callback asks to stop. */
static bool wake_if_due(struct follow *follow) {
    uint64_t start = transport_now();

    if (follow->wake_at == 0 || follow->wake_at > start)
        return true;
    if (!follow->wake(follow->data))
        return false;
    follow->paused_ms += transport_now() - start;
    return true;
}

int follow_wait(struct follow *follow, int fd, uint64_t until) {
    struct pollfd entries[] = {{.fd = fd, .events = POLLIN},
                               {.fd = follow->signals, .events = POLLIN},
                               {.fd = follow->output}};

    follow->paused_ms = 0;
    for (;;) {
        uint64_t next = follow->wake_at > 0 && follow->wake_at < until ? follow->wake_at : until;
        int n = poll(entries, 3, (int)transport_left(next));

        if (n < 0 && errno != EINTR)
            return -errno;
        if (n > 0 && (entries[1].revents || entries[2].revents))
            return ENDED;
        if (!wake_if_due(follow))
            return ENDED;
        if (n > 0)
            return 0;
        if (n == 0 && transport_left(until) == 0)
            return SILENT;
    }
}

int follow_deliver(struct follow *follow, const Raftkv__V1__WatchResponse *changes, size_t known) {
    if (!follow->started && follow->start && !follow->start(follow->data, changes->revision))
        return ENDED;
    follow->started = true;
    if (changes->n_events > known &&
        !follow->take(follow->data, changes->events + known, changes->n_events - known))
        return ENDED;
    return 0;
}

void follow_report_leader(bool *reported, bool no_leader) {
    if (*reported == no_leader)
        return;
    *reported = no_leader;
    fputs(no_leader ? "raftkvctl: warning: the node has no leader or cannot be reached; changes "
                      "may be delayed.\n"
                    : "raftkvctl: a leader is available again.\n",
          stderr);
}

static void take(void *data, Response **response, const struct failure *failure) {
    struct tcp_follow *f = data;
    const Raftkv__V1__WatchResponse *changes = failure ? NULL : (*response)->watch;

    if (!failure)
        follow_report_leader(&f->follow->no_leader, changes->no_leader);
    if (failure) {
        *f->failure = *failure;
        f->follow->next =
            client_status(f->client).revision ? client_status(f->client).revision + 1 : 0;
        f->result = client_status(f->client).reached_node ? (int)failure->code : -EHOSTUNREACH;
    } else if (f->result == 0) {
        route_export_members(f->client);
        f->result = follow_deliver(f->follow, changes, 0);
    }
}

int follow_over_tcp(struct follow *follow, struct failure *failure) {
    struct tcp_follow f = {.follow = follow, .failure = failure};
    struct raftkv_client *client;
    struct raftkv_pending *call;
    int r = login_new_client(&follow->route->login, follow->route->endpoints, &client, failure);

    if (r < 0)
        return r;
    f.client = client;
    call = client_call_new(client, REQUEST_OF(WATCH, watch, follow->request), follow->timeout_ms,
                           (struct receiver){.take = take, .data = &f});
    watch_begin(call);
    watch_set_limit(call, follow->timeout_ms);
    while (f.result == 0) {
        r = follow_wait(follow, raftkv_client_descriptor(client), transport_now() + FOREVER_MS);
        watch_extend_limit(call, follow->paused_ms);
        login_refresh(&follow->route->login, client);
        if (r == 0)
            r = raftkv_client_process(client);
        if (r < 0 && r != SILENT)
            f.result = r;
    }
    raftkv_client_free(client);
    return f.result;
}
