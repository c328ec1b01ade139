#include "net/peer/link_check.h"

#include <sys/param.h>

#include "net/peer/links_private.h"

enum { IDLE_MARGIN_MS = 250 };

static uint64_t now_of(const struct link_out *link) {
    return uv_now(link->links->network.loop);
}

struct dial_options link_check_probe_options(struct link_out *link) {
    struct links *links = link->links;

    return (struct dial_options){
        .network = &links->network,
        .address = link->peer.address,
        .self = links->handler.identity(links->handler.data),
        .purpose = RAFTKV__V1__LINK_PURPOSE__LINK_PURPOSE_IDENTIFY,
        .timeout_ms = HELLO_TIMEOUT_MS,
        .data = link,
    };
}

static void note_reaction(struct link_out *link) {
    link->check.probe = dial_close(link->check.probe);
    liveness_note_reaction(&link->check.liveness, now_of(link));
}

/* ---- the long probe ---- */

static void on_long_probe_answered(void *data, const struct identity *,
                                   const struct announce_reply *) {
    struct link_out *link = data;

    link->check.long_probe = dial_close(link->check.long_probe);
}

static void on_long_probe_rejected(void *data) {
    struct link_out *link = data;

    if (link->state == LINK_OUT_UP)
        note_reaction(link);
    links_close_silent_incoming(link->links, link->peer.member_id);
}

static void on_long_probe_unreachable(void *data) {
    const struct link_out *link = data;

    links_close_silent_incoming(link->links, link->peer.member_id);
}

static void on_long_probe_failed(void *data, const struct failure *) {
    struct link_out *link = data;

    link->check.long_probe = NULL;
}

/* Returns the address at which the silent incarnation of the member was last reached, or NULL. A
 * new lookup might fail, because the name of a lost machine may have been deleted. */
static const struct sockaddr_storage *last_address(const struct link_out *link) {
    const struct link_in *incoming = links_find_silent_incoming(link->links, link->peer.member_id);

    if (incoming && incoming->incarnation != link->incarnation)
        return NULL;
    return link->check.reached.ss_family == AF_UNSPEC ? NULL : &link->check.reached;
}

static void start_long_probe(struct link_out *link) {
    struct dial_options options = link_check_probe_options(link);

    if (link->check.long_probe || link->learned)
        return;
    options.timeout_ms = DIAL_NO_TIMEOUT;
    options.fallback = last_address(link);
    options.up = on_long_probe_answered;
    options.rejected = on_long_probe_rejected;
    options.not_reached = on_long_probe_unreachable;
    options.failed = on_long_probe_failed;
    link->check.long_probe = dial_start(&options);
}

void link_check_incoming(struct link_out *link) {
    if (links_find_silent_incoming(link->links, link->peer.member_id))
        start_long_probe(link);
}

/* ---- the short probe ---- */

static void on_probe_answered(void *data, const struct identity *, const struct announce_reply *) {
    note_reaction(data);
}

static void on_probe_rejected(void *data) {
    struct link_out *link = data;

    liveness_note_reaction(&link->check.liveness, now_of(link));
}

static void on_probe_failed(void *data, const struct failure *) {
    struct link_out *link = data;

    link->check.probe = NULL;
    liveness_end_probe(&link->check.liveness, now_of(link));
    if (link->check.liveness.state == LIVENESS_PINGED)
        start_long_probe(link);
}

static void start_probe(struct link_out *link) {
    struct dial_options options = link_check_probe_options(link);

    options.up = on_probe_answered;
    options.rejected = on_probe_rejected;
    options.failed = on_probe_failed;
    link->check.probe = dial_start(&options);
}

/* ---- the steps ---- */

static void send_ping(struct link_out *link) {
    Raftkv__V1__LinkFrame frame = RAFTKV__V1__LINK_FRAME__INIT;

    frame.body_case = RAFTKV__V1__LINK_FRAME__BODY_PING;
    frame.ping = true;
    connection_send(dial_connection(link->dial), &frame.base);
    link->check.pinged_at = now_of(link);
}

/* The receiver expects bytes at a steady pace (PING_OVERDUE_MS). Pings that only follow receipts
 * would be late by a round trip. */
static bool has_sent_nothing(const struct link_out *link) {
    return link->check.liveness.state != LIVENESS_UNCHECKED &&
           now_of(link) - MAX(link->last_used, link->check.pinged_at) >= PING_AFTER_MS;
}

bool link_check_advance(struct link_out *link) {
    enum liveness_step step = liveness_next(&link->check.liveness, now_of(link));

    if (step == LIVENESS_SEND_PING || has_sent_nothing(link))
        send_ping(link);
    if (step == LIVENESS_START_PROBE)
        start_probe(link);
    return step != LIVENESS_GIVE_UP;
}

bool link_check_is_idle(const struct link_out *link) {
    const struct liveness *liveness = &link->check.liveness;

    return liveness->state == LIVENESS_CONFIRMED &&
           link->last_used + IDLE_MARGIN_MS < liveness->since;
}

void link_check_stop(struct link_out *link) {
    link->check.probe = dial_close(link->check.probe);
    link->check.liveness.state = LIVENESS_UNCHECKED;
}

void link_check_deinit(struct link_out *link) {
    link_check_stop(link);
    link->check.long_probe = dial_close(link->check.long_probe);
}

void link_check_restart(struct link_out *link) {
    link_check_deinit(link);
    link->check.reached = *dial_reached_address(link->dial);
    liveness_confirm(&link->check.liveness, now_of(link));
}
