#include "net/peer/link_out.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/journal.h"
#include "base/memory.h"
#include "net/peer/dial.h"
#include "net/peer/links_private.h"

enum {
    LEARNED_IDLE_MS = 5000,
    BACKOFF_MIN_MS = 50,
    /* A member that returns without its disk must be dialled well within BootstrapWaitSec=. */
    BACKOFF_MAX_MS = 500,
    LEARNED_BACKOFF_MAX_MS = 2000,
    PROBE_MS = 2000,
    GOOD_AFTER_MS = 1000, /* a link that held this long starts over at BACKOFF_MIN_MS */
    WATCH_MS = 250,
    SPARE_MS = 500,          /* TCP itself asks for a connection again after a second */
    BATCH_SIZE = 256 * 1024, /* handed to the kernel at a time, at most */
    UNSENT_MS = 25,          /* for which bulk messages in the kernel may delay an urgent one */
    REFILL_MS = 1,
    HEADERS_SIZE = 4 * 1024, /* ample for the frames of a batch */
};

static const bool allowed[][LINK_OUT_CLOSED + 1] = {
    [LINK_OUT_WAITING] = {[LINK_OUT_DIALLING] = true, [LINK_OUT_CLOSED] = true},
    [LINK_OUT_DIALLING] =
        {[LINK_OUT_UP] = true, [LINK_OUT_WAITING] = true, [LINK_OUT_CLOSED] = true},
    [LINK_OUT_RENEWING] =
        {[LINK_OUT_UP] = true, [LINK_OUT_WAITING] = true, [LINK_OUT_CLOSED] = true},
    [LINK_OUT_UP] =
        {[LINK_OUT_RENEWING] = true, [LINK_OUT_WAITING] = true, [LINK_OUT_CLOSED] = true},
    [LINK_OUT_CLOSED] = {false},
};

static void move(struct link_out *link, enum link_out_state state) {
    check(allowed[link->state][state]);
    link->state = state;
}

/* Half of the delay is chance, so that nodes that lost each other do not meet again and again. */
static uint64_t backoff(struct link_out *link) {
    uint64_t delay = BACKOFF_MIN_MS, most = link->learned ? LEARNED_BACKOFF_MAX_MS : BACKOFF_MAX_MS;

    for (unsigned i = 1; i < link->failures && delay < most; i++)
        delay *= 2;
    delay = MIN(delay, most);
    return delay / 2 + links_random(link->links) % (delay / 2 + 1);
}

static struct link_line *other_line(struct link_out *link) {
    return &link->lines[link->line == &link->lines[0]];
}

static void start_epoch(struct link_out *link) {
    link->epoch = ++link->links->epoch;
    link->room = 0;
}

/* All links are watched at the same moments, so that an idle node wakes up less often. */
static void plan_watch(struct link_out *link) {
    struct network *network = &link->links->network;

    deadline_start(network, &link->watch, WATCH_MS - uv_now(network->loop) % WATCH_MS);
}

static void stop_watching(struct link_out *link) {
    link_check_stop(link);
    deadline_stop(&link->watch);
    deadline_stop(&link->refill);
    link->spare = dial_close(link->spare);
    link->probe = dial_close(link->probe);
}

/* What was queued for a link that broke is lost with it: raft repeats what matters. */
static void wait_before_dialling(struct link_out *link, uint64_t milliseconds) {
    move(link, LINK_OUT_WAITING);
    stop_watching(link);
    link_queue_clear(&link->queue);
    deadline_start(&link->links->network, &link->deadline, milliseconds);
}

static void add_fields(const struct link_out *link, struct journal_event *event) {
    const struct links_handler *handler = &link->links->handler;

    handler->describe(handler->data, link->peer.member_id, event);
    journal_field(event, "RAFTKV_PEER=%s", link->peer.address);
}

static void note_failure(struct link_out *link, const struct failure *failure) {
    uint64_t now = uv_now(link->links->network.loop);
    struct journal_event event = JOURNAL_EVENT(MESSAGE_PEER_UNREACHABLE);

    if (link->state == LINK_OUT_UP && now - link->up_since >= GOOD_AFTER_MS)
        link->failures = 0;
    link->failures++;
    link->failures_ever++;
    link->last_code = failure->code;
    if (strcmp(link->last_failure, failure->message) == 0)
        return;
    snprintf(link->last_failure, sizeof link->last_failure, "%s", failure->message);
    add_fields(link, &event);
    /* Who is dialled only because he dialled this node may be anyone, and many. */
    if (link->learned)
        complain(&link->links->complaints, now, &event, "No link to member %016" PRIx64 ": %s",
                 link->peer.member_id, failure->message);
    else
        journal_with(LOG_WARNING, event.fields, "No link to member %016" PRIx64 ": %s",
                     link->peer.member_id, failure->message);
}

/* A member that says another address than the configuration may have moved, or say one at which
 * this node can't reach it: the one is tried after the other. */
static void try_the_other_address(struct link_out *link) {
    const char *said = links_said_address(link->links, link->peer.member_id);
    const char *other = strcmp(link->peer.address, link->configured) == 0 ? said : link->configured;

    if (!link->learned && other)
        snprintf(link->peer.address, sizeof link->peer.address, "%s", other);
}

static void fail(struct link_out *link, const struct failure *failure) {
    const struct links_handler *handler = &link->links->handler;

    if (handler->link_failed && !link->learned)
        handler->link_failed(handler->data, &link->peer, failure);
    note_failure(link, failure);
    link_check_incoming(link);
    try_the_other_address(link);
    wait_before_dialling(link, backoff(link));
}

/* The silent link has ended first: the other side closes it when it welcomes the new one. */
static void wait_for_spare(struct link_out *link) {
    struct dial *spare = TAKE(link->spare);

    wait_before_dialling(link, 0);
    deadline_stop(&link->deadline);
    move(link, LINK_OUT_DIALLING);
    link->dial = spare;
    link->line = other_line(link);
}

static void on_refused(void *data, const struct identity *by) {
    const struct link_line *line = data;
    const struct links_handler *handler = &line->link->links->handler;

    if (handler->refused)
        handler->refused(handler->data, by);
}

/* The member is not paused at this address. A proxy may still keep its link to this node open. */
static void on_absent(void *data) {
    const struct link_out *link = ((struct link_line *)data)->link;

    links_close_silent_incoming(link->links, link->peer.member_id);
}

/* A paused member's machine ignores new connections once its listen backlog is full, but it keeps
 * the long probe's connection alive. */
static void on_unreachable(void *data) {
    const struct link_out *link = ((struct link_line *)data)->link;

    if (!dial_awaits_welcome(link->check.long_probe))
        on_absent(data);
}

static void on_receipt(void *data) {
    struct link_out *link = ((struct link_line *)data)->link;

    link_check_restart(link);
    links_note_alive(link->links, link->peer.member_id);
}

static void on_failed(void *data, const struct failure *failure) {
    struct link_line *line = data;
    struct link_out *link = line->link;

    if (line != link->line) {
        link->spare = NULL;
        return;
    }
    link->dial = NULL;
    if (link->spare && link->state == LINK_OUT_UP)
        wait_for_spare(link);
    else
        fail(link, failure);
}

/* The new connection takes the silent one's place. What was on its way there is lost with it. */
static void take_spare(struct link_out *link, const struct identity *identity) {
    struct links_handler *handler = &link->links->handler;
    struct failure failure;

    if (handler->check_welcome(handler->data, identity, link->peer.member_id, &failure) != 0) {
        link->spare = dial_close(link->spare);
        return;
    }
    dial_close(link->dial);
    link->dial = TAKE(link->spare);
    link->line = other_line(link);
    link->up_since = uv_now(link->links->network.loop);
    link->incarnation = identity->incarnation;
    start_epoch(link);
    link_check_restart(link);
    link_queue_clear(&link->queue);
}

static void resume_sending(struct link_out *link, const struct identity *identity) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_PEER_LINKED);

    /* Messages for an earlier run of the member must not reach this one. */
    if (identity->incarnation != link->incarnation)
        link_queue_clear(&link->queue);
    link_queue_rewind(&link->queue);
    connection_touch(dial_connection(link->dial));
    add_fields(link, &event);
    journal_with(LOG_INFO, event.fields, "Renewed the link to '%s' with the current certificates.",
                 identity->name);
}

static void on_up(void *data, const struct identity *identity,
                  const struct announce_reply *announced) {
    struct link_line *line = data;
    struct link_out *link = line->link;
    struct links_handler *handler = &link->links->handler;
    struct failure failure;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_PEER_LINKED);

    (void)announced;
    if (line != link->line && link->state == LINK_OUT_UP) {
        take_spare(link, identity);
        return;
    }
    if (line != link->line) {
        dial_close(link->dial);
        link->dial = TAKE(link->spare);
        link->line = line;
    }
    link->spare = dial_close(link->spare);
    if (handler->check_welcome(handler->data, identity, link->peer.member_id, &failure) != 0) {
        link->dial = dial_close(link->dial);
        fail(link, &failure);
        return;
    }
    if (link->state == LINK_OUT_RENEWING)
        resume_sending(link, identity);
    move(link, LINK_OUT_UP);
    link->incarnation = identity->incarnation;
    start_epoch(link);
    link->up_since = uv_now(link->links->network.loop);
    link_check_restart(link);
    plan_watch(link);
    if (link->last_failure[0]) {
        add_fields(link, &event);
        journal_with(LOG_INFO, event.fields, "Linked to '%s' at %s again.", identity->name,
                     link->peer.address);
    }
    link->last_failure[0] = 0;
}

static void send_fragment(struct connection *connection, const struct link_fragment *fragment,
                          bool resumes) {
    Raftkv__V1__LinkFrame frame = RAFTKV__V1__LINK_FRAME__INIT;
    Raftkv__V1__Fragment message = RAFTKV__V1__FRAGMENT__INIT;
    union {
        const uint8_t *constant;
        uint8_t *pointer;
    } data = {.constant = fragment->data}; /* protobuf-c only reads it */

    message.urgent = fragment->urgent;
    message.last = fragment->last;
    message.resumes = resumes;
    message.data = (ProtobufCBinaryData){.data = data.pointer, .len = fragment->size};
    frame.body_case = RAFTKV__V1__LINK_FRAME__BODY_FRAGMENT;
    frame.fragment = &message;
    connection_send(connection, &frame.base);
}

/* Sends only the head of a message whose beginning the member has kept. Returns false, and sends
 * nothing, if `first` does not begin such a message. */
static bool resume_message(struct link_out *link, const struct link_fragment *first) {
    struct link_fragment skipped = {0};

    if (first->urgent || link->queue.bulk.offset > 0)
        return false;
    skipped.size =
        resume_use_offer(dial_offer(link->dial), uv_now(link->links->network.loop) - link->up_since,
                         (struct bytes){first->data, first->rest});
    if (skipped.size == 0)
        return false;
    send_fragment(dial_connection(link->dial),
                  &(struct link_fragment){.data = first->data, .size = RESUME_HEAD_SIZE}, true);
    link_queue_advance(&link->queue, &skipped);
    return true;
}

/* Nothing overtakes what the kernel has, so bulk messages wait here until it is about to send them.
 */
static void on_turn(void *data, struct connection *connection) {
    struct link_out *link = ((struct link_line *)data)->link;
    struct link_queue *queue = &link->queue;
    struct link_fragment fragment;

    if (link->state != LINK_OUT_UP || connection_pending(connection) > 0)
        return;
    if (link->room < queue->bulk.size) {
        size_t room = connection_room(connection, UNSENT_MS);

        link->room = MIN(room, BATCH_SIZE);
    }
    if (MIN(queue->bulk.size, link->room) > FRAGMENT_SIZE_MAX)
        connection_reserve(connection, MIN(queue->bulk.size, link->room) + HEADERS_SIZE);
    if (link->room == 0 && queue->bulk.count > 0)
        deadline_start(&link->links->network, &link->refill, REFILL_MS);
    while (link_queue_peek(queue, link->room, &fragment)) {
        if (resume_message(link, &fragment))
            continue;
        send_fragment(connection, &fragment, false);
        link->room -= fragment.urgent ? 0 : fragment.size;
        link_queue_advance(queue, &fragment);
    }
    if (queue->bulk.count == 0)
        connection_end_turns(connection);
}

static void on_refill(struct deadline *deadline) {
    struct link_out *link = container_of(deadline, struct link_out, refill);

    connection_touch(dial_connection(link->dial));
}

static void on_distrusted(void *data) {
    link_out_renew(((struct link_line *)data)->link);
}

static struct dial *start_dial(struct link_out *link, struct link_line *line) {
    struct links *links = link->links;
    struct dial_options options = {
        .network = &links->network,
        .address = link->peer.address,
        .self = links->handler.identity(links->handler.data),
        .purpose = RAFTKV__V1__LINK_PURPOSE__LINK_PURPOSE_MEMBER,
        .expected = link->peer.member_id,
        .expected_name = link->peer.name,
        .expected_address = link->configured,
        .timeout_ms = HELLO_TIMEOUT_MS,
        .up = on_up,
        .turn = on_turn,
        .failed = on_failed,
        .refused = on_refused,
        .rejected = on_absent,
        .not_reached = on_unreachable,
        .receipt = on_receipt,
        .distrusted = on_distrusted,
        .data = line,
    };

    return dial_start(&options);
}

static void dial(struct link_out *link) {
    deadline_stop(&link->deadline);
    move(link, LINK_OUT_DIALLING);
    link->outdated = false;
    link->dial = start_dial(link, link->line);
    link->spare_since = uv_now(link->links->network.loop);
    if (link->failures > 0 && !link->learned)
        plan_watch(link);
}

static void on_drained(void *data) {
    struct link_out *link = ((struct link_line *)data)->link;

    link->outdated = false;
    link->dial = start_dial(link, link->line);
}

void link_out_renew(struct link_out *link) {
    if (link->state != LINK_OUT_UP)
        return;
    move(link, LINK_OUT_RENEWING);
    stop_watching(link);
    dial_finish(link->dial, on_drained);
}

static void on_probe_accepted(void *data, const struct identity *identity,
                              const struct announce_reply *announced) {
    (void)identity;
    (void)announced;
    link_out_renew(data);
}

static void on_probe_failed(void *data, const struct failure *failure) {
    struct link_out *link = data;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_PEER_UNREACHABLE);

    link->probe = NULL;
    add_fields(link, &event);
    complain(&link->links->complaints, uv_now(link->links->network.loop), &event,
             "The link to member %016" PRIx64 " still uses the previous certificate: %s",
             link->peer.member_id, failure->message);
}

static void start_probe(struct link_out *link) {
    struct dial_options options = link_check_probe_options(link);

    options.up = on_probe_accepted;
    options.failed = on_probe_failed;
    dial_close(link->probe);
    link->probe_since = uv_now(link->links->network.loop);
    link->probe = dial_start(&options);
}

void link_out_certificate_changed(struct link_out *link) {
    link->outdated = true;
    if (link->state == LINK_OUT_UP)
        start_probe(link);
}

uint64_t link_out_round_trip(const struct link_out *link) {
    return link->state == LINK_OUT_UP ? connection_round_trip(dial_connection(link->dial), UINT64_MAX) : 0;
}

static void measure_round_trip(struct link_out *link) {
    uint64_t microseconds = connection_round_trip(dial_connection(link->dial), WATCH_MS);

    if (microseconds == 0 || link->learned)
        return;
    if (!link->round_trips)
        link->round_trips = xcalloc(1, sizeof *link->round_trips);
    histogram_add(link->round_trips, microseconds);
}

static void give_up_dead(struct link_out *link) {
    struct failure failure;

    failure_set(&failure, ERROR_UNAVAILABLE,
                "The connection to %s is open, but nothing gets through. A proxy or a firewall "
                "may have lost it.",
                link->peer.address);
    link->dial = dial_close(link->dial);
    fail(link, &failure);
}

/* A spare connection needs a round trip to connect, and more for its welcome. */
static bool spare_may_succeed(const struct link_out *link, uint64_t now) {
    uint64_t round_trip_ms = connection_round_trip(dial_connection(link->dial), UINT64_MAX) / 1000;

    return dial_awaits_welcome(link->spare) || now - link->spare_since < SPARE_MS + round_trip_ms;
}

/* TCP repeats an unanswered connection request at intervals that double, and would miss a machine
 * that has just come up. So new requests are sent beside the first, which a slow path may need. */
static void watch_dialling(struct link_out *link, uint64_t now) {
    if (!dial_is_connecting(link->dial) || dial_awaits_welcome(link->spare) ||
        now - link->spare_since < SPARE_MS)
        return;
    dial_close(link->spare);
    link->spare_since = now;
    link->spare = start_dial(link, other_line(link));
}

/*
 * After a cut TCP repeats what was lost at intervals that double: a link can stay silent for as
 * long again as the cut was. So new connections are tried beside one that is silent, and the first
 * of them to be welcomed takes its place, unless it is answered before.
 */
static void on_watch(struct deadline *deadline) {
    struct link_out *link = container_of(deadline, struct link_out, watch);
    uint64_t now = uv_now(link->links->network.loop);
    bool is_idle;

    plan_watch(link);
    if (link->state == LINK_OUT_DIALLING) {
        watch_dialling(link, now);
        return;
    }
    is_idle = link_check_is_idle(link); /* then the kernel has nothing to report */
    if (!is_idle)
        measure_round_trip(link);
    if (link->outdated && !link->probe && now - link->probe_since >= PROBE_MS)
        start_probe(link);
    if (is_idle || !connection_unanswered(dial_connection(link->dial))) {
        link->spare = dial_close(link->spare);
        if (!link_check_advance(link))
            give_up_dead(link);
        return;
    }
    if (link->spare && spare_may_succeed(link, now))
        return;
    dial_close(link->spare);
    link->spare_since = now;
    link->spare = start_dial(link, other_line(link));
}

static void on_deadline(struct deadline *deadline) {
    dial(container_of(deadline, struct link_out, deadline));
}

static void on_idle(struct deadline *deadline) {
    struct link_out *link = container_of(deadline, struct link_out, idle);
    uint64_t unused = uv_now(link->links->network.loop) - link->last_used;

    if (unused >= LEARNED_IDLE_MS)
        link_out_close(link);
    else
        deadline_start(&link->links->network, deadline, LEARNED_IDLE_MS - unused);
}

void link_out_set_learned(struct link_out *link, bool learned) {
    link->learned = learned;
    if (learned)
        deadline_start(&link->links->network, &link->idle, LEARNED_IDLE_MS);
    else
        deadline_stop(&link->idle);
}

struct link_out *link_out_new(struct links *links, const struct peer *peer, bool learned) {
    struct link_out *link = xcalloc(1, sizeof *link);

    link->links = links;
    link->peer = *peer;
    if (!learned)
        strcpy(link->configured, peer->address);
    link->lines[0].link = link->lines[1].link = link;
    link->line = &link->lines[0];
    link->deadline.passed = on_deadline;
    link->watch.passed = on_watch;
    link->refill.passed = on_refill;
    link->idle.passed = on_idle;
    link->last_used = uv_now(links->network.loop);
    link_out_set_learned(link, learned);
    link_queue_init(&link->queue);
    LIST_INSERT_HEAD(&links->outgoing, link, entry);
    link->state = LINK_OUT_WAITING;
    dial(link);
    return link;
}

void link_out_send(struct link_out *link, bool urgent, uint8_t *message, size_t size) {
    link->last_used = uv_now(link->links->network.loop);
    if (!link_out_is_linked(link)) {
        free(message);
        return;
    }
    if (!link_queue_push(&link->queue, urgent, message, size) && !urgent)
        start_epoch(link);
    if (link->state == LINK_OUT_UP)
        connection_touch(dial_connection(link->dial));
}

void link_out_move(struct link_out *link, const char *address) {
    snprintf(link->peer.address, sizeof link->peer.address, "%s", address);
    link->failures = 0;
    if (link->state == LINK_OUT_WAITING) {
        dial(link);
        return;
    }
    link->dial = dial_close(link->dial);
    wait_before_dialling(link, 0);
}

void link_out_configure(struct link_out *link, const char *address) {
    if (strcmp(link->configured, address) == 0)
        return;
    strcpy(link->configured, address);
    if (strcmp(link->peer.address, address) != 0)
        link_out_move(link, address);
}

void link_out_hurry(struct link_out *link) {
    if (link->state == LINK_OUT_WAITING && link->last_code == ERROR_UNAVAILABLE)
        deadline_start(&link->links->network, &link->deadline, BACKOFF_MIN_MS);
}

struct link_out *link_out_close(struct link_out *link) {
    if (!link)
        return NULL;
    move(link, LINK_OUT_CLOSED);
    LIST_REMOVE(link, entry);
    deadline_stop(&link->deadline);
    deadline_stop(&link->idle);
    stop_watching(link);
    link_check_deinit(link);
    dial_close(link->dial);
    link_queue_clear(&link->queue);
    free(link->round_trips);
    free(link);
    return NULL;
}
