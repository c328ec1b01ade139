#include "raftkvctl/proxy/proxy.h"

#include <errno.h>
#include <stdcountof.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/complaints.h"
#include "raftkvctl/proxy/relay.h"

enum {
    TICK_MS = 500,
    /* The library notices a silent node only by its own calls, so one follows a program's traffic
     * within this time. */
    BUSY_CHECK_MS = 100,
    CHECK_TIMEOUT_MS = 5000, /* an outage is logged after this long */
    /* How long after its last confirmed leader a member that was left keeps its connections. A
     * member that stops in good order can thus finish its responses. For one that hangs, this time
     * is over when the library leaves it. A silent leader that was replaced gets none. */
    GRACE_MS = 1500,
    /* The time that a program has to close its side. Closing first, with unread input, would reset
     * the connection, and could destroy the last response. */
    LINGER_MS = 2000,
    /* A member is left if it answers in this many ticks, but accepts none of the waiting
     * connections. That takes 4 s, or on a slow line more than twice the round trips of a
     * handshake. */
    UNSERVED_TICKS_MAX = 8,
    EVENTS_MAX = 64,
};

struct proxy {
    struct proxy_options options;
    int epoll; /* events point to `options.client`, to the proxy for its endpoint, or to a relay */
    bool is_listening;
    struct list relays;
    struct list ended; /* freed after the turn, because events may still point to them */
    size_t count;      /* of `relays`, without `probe` */
    uint64_t tick_at;
    uint64_t check_at; /* see BUSY_CHECK_MS; LOOP_NEVER: there was no traffic */

    struct raftkv_pending *check; /* the request to confirm the leader, or NULL */
    bool check_has_failed;
    bool is_overdue; /* the certificate's renewal */

    /* The member in use. */
    uint64_t member; /* client_status.connection */
    char *address;
    uint64_t confirmed_at; /* when it last confirmed a leader */
    bool has_confirmed;    /* since the last tick */
    enum { MEMBER_UNTESTED, MEMBER_ACCEPTS, MEMBER_DECLINES } verdict;
    unsigned unserved_ticks; /* see UNSERVED_TICKS_MAX */
    struct relay *probe;     /* tests it before a program needs it; may be NULL */

    struct failure trouble;
    struct complaints complaints;
};

#define proxy_complain(proxy, ...) \
    complain(&(proxy)->complaints, loop_now(), &(struct journal_event){0}, __VA_ARGS__)

static void note_trouble(struct proxy *proxy, const char *subject, const struct failure *failure) {
    failure_set(&proxy->trouble, ERROR_UNAVAILABLE, "%s: %s", subject, failure->message);
    proxy->trouble.code = failure->code;
    proxy_complain(proxy, "%s", proxy->trouble.message);
}

/* ---- connections ---- */

static void set_listening(struct proxy *proxy, bool listens) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = proxy};

    if (listens != proxy->is_listening &&
        epoll_ctl(proxy->epoll, listens ? EPOLL_CTL_ADD : EPOLL_CTL_DEL,
                  proxy->options.endpoint->fd, &event) == 0)
        proxy->is_listening = listens;
}

static void end_relay(struct proxy *proxy, struct relay *relay) {
    relay_close(relay);
    list_remove(&relay->link);
    list_append(&proxy->ended, &relay->link);
    if (relay == proxy->probe) {
        proxy->probe = NULL;
        return;
    }
    proxy->count--;
    set_listening(proxy, true);
}

/* If this fails, the relay keeps waiting, and review() tries again. */
static void dial(struct proxy *proxy, struct relay *relay) {
    struct raftkv_client *client = proxy->options.client;
    struct failure failure = {0};

    if (proxy->member == 0 || client_status(client).connection != proxy->member ||
        proxy->verdict == MEMBER_DECLINES)
        return;
    if (relay_dial(relay, client, &failure) != 0)
        note_trouble(proxy, proxy->address, &failure);
}

static struct relay *add_relay(struct proxy *proxy, int fd) {
    struct relay *relay = relay_new(proxy->epoll, fd, proxy->options.endpoint->url);

    relay->deadline = loop_now() + proxy->options.timeout_ms;
    list_append(&proxy->relays, &relay->link);
    dial(proxy, relay);
    return relay;
}

static void accept_program(struct proxy *proxy) {
    const char *objection = NULL;
    int fd;

    if (proxy->count >= proxy->options.connections_max) {
        proxy_complain(proxy, "The limit of %zu connections is reached, so new ones wait.",
                       proxy->options.connections_max);
        set_listening(proxy, false);
        return;
    }
    fd = proxy_endpoint_accept(proxy->options.endpoint, &objection);
    if (fd >= 0) {
        proxy->count++;
        add_relay(proxy, fd);
    } else if (objection) {
        proxy_complain(proxy,
                       "Refused a program: %s. The proxy serves only root and its own account, "
                       "whose user ID is %u.",
                       objection, geteuid());
    } else if (fd != -EAGAIN && fd != -ECONNABORTED) {
        proxy_complain(proxy, "Cannot accept a connection: %s.", strerror(-fd));
        set_listening(proxy, false); /* until the next tick */
    }
}

static void note_accepted(struct proxy *proxy, struct relay *relay) {
    relay->deadline = LOOP_NEVER;
    proxy->unserved_ticks = 0;
    if (relay == proxy->probe)
        end_relay(proxy, relay);
    if (proxy->verdict != MEMBER_UNTESTED)
        return;
    proxy->verdict = MEMBER_ACCEPTS;
    if (proxy->options.logs_members)
        service_log(LOG_INFO, NULL, "Using the member at %s.", proxy->address);
}

static void step(struct proxy *proxy, struct relay_side *side, uint32_t events) {
    struct relay *relay = side->relay;
    struct failure failure;

    if (proxy->check_at == LOOP_NEVER)
        proxy->check_at = loop_now() + BUSY_CHECK_MS;
    switch (relay_step(side, events, &failure)) {
    case RELAY_CONTINUES:
        break;
    case RELAY_ACCEPTED:
        note_accepted(proxy, relay);
        break;
    case RELAY_DECLINED:
        proxy->verdict = MEMBER_DECLINES;
        proxy->unserved_ticks = 0;
        [[fallthrough]];
    case RELAY_FAILED:
        note_trouble(proxy, proxy->address, &failure);
        break;
    case RELAY_DRAINED:
        relay->deadline = loop_now() + LINGER_MS;
        break;
    case RELAY_ENDED:
        end_relay(proxy, relay);
        break;
    }
}

/* Closes the connections whose time is over, and dials for those that wait. */
static void review(struct proxy *proxy) {
    const uint64_t now = loop_now();

    LIST_EACH (struct relay, relay, &proxy->relays, link) {
        if (now >= relay->deadline)
            end_relay(proxy, relay);
        else if (relay->state == RELAY_WAITING)
            dial(proxy, relay);
    }
    if (proxy->verdict == MEMBER_UNTESTED && !proxy->probe)
        proxy->probe = add_relay(proxy, -1);
}

/* ---- the member ---- */

/* Returns whether the certificate has become overdue for renewal, or has ceased to be. */
static bool review_certificate(struct proxy *proxy) {
    if (client_certificate_is_overdue(proxy->options.client) == proxy->is_overdue)
        return false;
    proxy->is_overdue = !proxy->is_overdue;
    if (proxy->is_overdue)
        proxy_complain(proxy, "The certificate has not been renewed, and expires soon or has "
                              "expired. Check the unit raftkv-renew@ of its directory.");
    return true;
}

/* Moves to the library's node, if that has changed. While the library has none, the connections
 * stay, because their member may only be busy. */
static void follow_library(struct proxy *proxy) {
    const struct client_status status = client_status(proxy->options.client);
    const uint64_t grace = status.deposed == proxy->member ? 0 : GRACE_MS;

    if (status.connection == 0 || status.connection == proxy->member)
        return;
    LIST_EACH (struct relay, relay, &proxy->relays, link) {
        if (relay->state == RELAY_OPEN)
            relay->deadline = MIN(relay->deadline, proxy->confirmed_at + grace);
        else
            relay_hang_up(relay);
    }
    proxy->member = status.connection;
    proxy->unserved_ticks = 0;
    proxy->verdict = MEMBER_UNTESTED;
    free(proxy->address);
    proxy->address = xstrdup(status.address);
    review_certificate(proxy);
    review(proxy);
}

static bool has_waiting_relay(const struct proxy *proxy) {
    LIST_EACH (struct relay, relay, &proxy->relays, link)
        if (relay->state != RELAY_OPEN)
            return true;
    return false;
}

/* The library's connection can outlast the member's ability to take new ones. */
static void review_admission(struct proxy *proxy) {
    if (!proxy->has_confirmed)
        return;
    proxy->has_confirmed = false;
    proxy->unserved_ticks = has_waiting_relay(proxy) ? proxy->unserved_ticks + 1 : 0;
    if (proxy->unserved_ticks < UNSERVED_TICKS_MAX)
        return;
    proxy_complain(proxy, "%s: This member answers, but accepts no new connection.",
                   proxy->address);
    proxy->verdict = MEMBER_DECLINES;
    proxy->unserved_ticks = 0;
}

static void take_check(void *data, Response **, const struct failure *failure) {
    struct proxy *proxy = data;

    proxy->check = NULL;
    proxy->check_has_failed = failure != NULL;
    follow_library(proxy);
    if (failure)
        note_trouble(proxy, "No member confirms a leader", failure);
    else
        proxy->confirmed_at = loop_now();
    proxy->has_confirmed = !failure;
}

static void check_member(struct proxy *proxy) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;

    proxy->check_at = LOOP_NEVER;
    if (proxy->check)
        return;
    proxy->check =
        client_call_new(proxy->options.client, REQUEST_OF(VERIFY_LEADER, verify_leader, &body),
                        CHECK_TIMEOUT_MS, (struct receiver){.take = take_check, .data = proxy});
    call_set_policy(proxy->check, RETRY_IF_SAFE, GIVE_UP_AT_DEADLINE);
    call_set_patient(proxy->check);
}

/* A member that declines is left only here, which limits the rate at which the proxy tries the
 * members if all of them decline. */
static void tick(struct proxy *proxy) {
    struct raftkv_client *client = proxy->options.client;

    proxy->tick_at = loop_now() + TICK_MS;
    login_refresh(proxy->options.login, client);
    route_export_members(client);
    /* A member learns only from a new connection whether the certificate is overdue, and warns of
     * that for as long as the connection lasts. */
    if (review_certificate(proxy))
        client_reconnect(client);
    review_admission(proxy);
    if (proxy->verdict == MEMBER_DECLINES) {
        client_change_node(client);
        proxy->verdict = MEMBER_UNTESTED;
    }
    check_member(proxy);
    review(proxy);
    set_listening(proxy, true);
}

/* ---- the loop ---- */

static void run_library(struct proxy *proxy) {
    (void)raftkv_client_process(proxy->options.client);
    follow_library(proxy);
    /* The library looks for a node only while a call needs one. */
    if (client_status(proxy->options.client).connection == 0 && !proxy->check_has_failed)
        check_member(proxy);
}

static uint64_t due_at(const struct proxy *proxy) {
    return MIN(proxy->tick_at, proxy->check_at);
}

uint64_t proxy_turn(struct proxy *proxy, bool waits) {
    struct epoll_event events[EVENTS_MAX];
    const int count =
        epoll_wait(proxy->epoll, events, countof(events), waits ? loop_timeout(due_at(proxy)) : 0);
    /* Under load, the library must not wait in line behind all connections. */
    bool library_is_due = count == EVENTS_MAX;

    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr == proxy->options.client)
            library_is_due = true;
        else if (events[i].data.ptr == proxy)
            accept_program(proxy);
        else
            step(proxy, events[i].data.ptr, events[i].events);
    }
    if (library_is_due)
        run_library(proxy);
    if (loop_now() >= proxy->tick_at)
        tick(proxy);
    if (loop_now() >= proxy->check_at)
        check_member(proxy);
    LIST_DRAIN (struct relay, relay, &proxy->ended, link)
        free(relay);
    return due_at(proxy);
}

int proxy_descriptor(const struct proxy *proxy) {
    return proxy->epoll;
}

const struct failure *proxy_trouble(const struct proxy *proxy) {
    return proxy->verdict == MEMBER_ACCEPTS ? NULL : &proxy->trouble;
}

struct proxy *proxy_new(const struct proxy_options *options) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = options->client};
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    struct proxy *proxy;

    if (epoll < 0)
        return NULL;
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, raftkv_client_descriptor(options->client), &event) < 0) {
        close(epoll);
        return NULL;
    }
    proxy = xcalloc(1, sizeof *proxy);
    proxy->options = *options;
    proxy->epoll = epoll;
    proxy->check_at = LOOP_NEVER;
    list_init(&proxy->relays);
    list_init(&proxy->ended);
    failure_set(&proxy->trouble, ERROR_TIMEOUT, "No member has accepted the proxy in time.");
    return proxy;
}

void proxy_free(struct proxy *proxy) {
    if (!proxy)
        return;
    raftkv_pending_cancel(proxy->check);
    LIST_DRAIN (struct relay, relay, &proxy->relays, link) {
        relay_close(relay);
        free(relay);
    }
    close(proxy->epoll);
    free(proxy->address);
    free(proxy);
}
