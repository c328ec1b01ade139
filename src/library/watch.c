/* watch: a call with many responses, which resumes at another node when one fails. Each change is
 * delivered once, in revision order. */
#include <errno.h>

#include "base/check.h"
#include "library/client.h"
#include "library/position.h"

/* If a node refuses a future revision within this time, the refusal is assumed to come from the
 * leader. Any other node first waits for that revision. */
enum { REFUSED_AT_ONCE_MS = 1000 };
/* How long a watch may be without a node before the program is notified. This is longer than a
 * switch to another node takes, which the program need not know about. */
enum { UNSERVED_MS = 5000 };

struct watch {
    struct raftkv_pending *call;
    struct list unserved; /* link in client->unserved_watches */
    uint64_t report_at;   /* while the watch is in that list: when to report `no_leader` */
    struct position position;
    size_t missed;            /* consecutive endpoints that failed */
    struct failure compacted; /* the Compacted error of one of those endpoints, if any */
    /* How long a running watch may wait for a node before it fails; 0: no limit. */
    uint32_t limit_ms;
    bool no_leader; /* as last reported to the receiver */
    bool started;   /* its current node has answered */
    bool wants_progress;
    uint64_t progress_revision; /* the lowest revision that satisfies the request for progress */
};

static void watch_free(struct raftkv_pending *call) {
    struct watch *watch = call->owner;

    list_remove(&watch->unserved);
    free(watch);
}

static void note_unserved(struct watch *watch) {
    struct raftkv_client *client = watch->call->client;

    if (!list_empty(&watch->unserved))
        return;
    watch->report_at = loop_now() + UNSERVED_MS;
    list_append(&client->unserved_watches, &watch->unserved);
    loop_wake(&client->loop, watch->report_at);
}

void watch_set_limit(struct raftkv_pending *call, uint32_t milliseconds) {
    struct watch *watch = call->owner;

    watch->limit_ms = milliseconds;
    call_set_patient(call);
}

void watch_extend_limit(struct raftkv_pending *call, uint64_t milliseconds) {
    if (call->deadline != LOOP_NEVER)
        call_set_deadline(call, call->deadline + milliseconds);
}

bool watch_no_leader(const struct raftkv_pending *call) {
    return ((const struct watch *)call->owner)->no_leader;
}

static uint64_t watch_revision(const struct raftkv_pending *call) {
    const struct watch *watch = call->owner;

    return watch->position.next > 0 ? watch->position.next - 1 : 0;
}

static void watch_end(struct raftkv_pending *call) {
    Raftkv__V1__UnwatchRequest body = RAFTKV__V1__UNWATCH_REQUEST__INIT;

    body.watch = call->id;
    call_tell_node(call, REQUEST_OF(UNWATCH, unwatch, &body));
}

/* ---- progress marks ---- */

/* Asks the node for a progress mark, which arrives as a response to the watch. A failure is
 * ignored, because the node also sends marks periodically. */
static void ask_for_progress(struct raftkv_pending *call) {
    Raftkv__V1__WatchProgressRequest body = RAFTKV__V1__WATCH_PROGRESS_REQUEST__INIT;
    const struct watch *watch = call->owner;

    if (!watch->started)
        return;
    body.watch = call->id;
    body.min_revision = watch->progress_revision;
    call_tell_node(call, REQUEST_OF(WATCH_PROGRESS, watch_progress, &body));
}

int raftkv_pending_request_progress(struct raftkv_pending *pending, uint64_t min_revision) {
    struct watch *watch;

    if (!pending || !pending->list || pending->hooks->freed != watch_free)
        return -EINVAL;
    watch = pending->owner;
    watch->wants_progress = true;
    watch->progress_revision = min_revision;
    ask_for_progress(pending);
    return 0;
}

/* Returns whether the response is the progress report that the program has requested. If the watch
 * has moved to a new node, requests that report again. */
static bool take_progress(struct raftkv_pending *call, const Raftkv__V1__WatchResponse *changes) {
    struct watch *watch = call->owner;
    bool is_first = !watch->started;

    watch->started = true;
    if (!watch->wants_progress)
        return false;
    if (is_first)
        ask_for_progress(call);
    else if (changes->n_events == 0 && changes->revision >= watch->progress_revision)
        watch->wants_progress = false;
    return !watch->wants_progress;
}

/* ---- responses ---- */

static void take_events(struct raftkv_pending *call, Raftkv__V1__Response *response) {
    struct watch *watch = call->owner;
    const struct receiver receiver = call->receiver; /* its callback may end the watch */
    Raftkv__V1__WatchResponse *changes = response->watch;
    uint64_t before = watch->position.next;
    size_t known = position_take(&watch->position, changes);
    bool leader_changed = watch->no_leader != !!changes->no_leader;
    bool requested = take_progress(call, changes);

    list_remove(&watch->unserved);
    watch->no_leader = changes->no_leader;
    if (watch->no_leader)
        call_doubt_node(call);
    call->tries = call->logins = 0;
    call->give_up = GIVE_UP_AT_DEADLINE;
    call->deadline = LOOP_NEVER; /* the timeout applied only to the first response */
    call->extension = 0;
    watch->missed = 0;
    watch->compacted.code = ERROR_OK;
    if (known > 0) /* otherwise `events` may be NULL */
        changes->events += known;
    changes->n_events -= known;
    if (changes->n_events > 0 || watch->position.next > before || leader_changed || requested)
        receiver_give(&receiver, &response, NULL);
    response_release(response);
}

/* Gives the program a response with `no_leader`, as a node without a leader would send it. The
 * callback may end the watch. */
static void report_no_leader(struct raftkv_pending *call) {
    Raftkv__V1__WatchResponse body = RAFTKV__V1__WATCH_RESPONSE__INIT;
    Raftkv__V1__Response *response;
    const struct receiver receiver = call->receiver;
    struct watch *watch = call->owner;
    _cleanup_free_ uint8_t *packed = NULL;
    const char *reason;
    size_t size;

    if (watch->no_leader)
        return;
    body.no_leader = watch->no_leader = true;
    if (watch->position.next == 0)
        return; /* programs take the first answer as the start of the watch */
    body.revision = watch_revision(call);
    body.more = watch->position.partly == watch->position.next;
    packed = pack(&RESPONSE_OF(WATCH, watch, &body)->base, 0, &size);
    response = response_unpack(packed, size, &reason);
    receiver_give(&receiver, &response, NULL);
    response_release(response);
}

void watches_turn(struct raftkv_client *client, uint64_t now) {
    while (!list_empty(&client->unserved_watches)) {
        struct watch *watch = container_of(client->unserved_watches.next, struct watch, unserved);

        if (!loop_is_due(&client->loop, watch->report_at, now))
            return;
        list_remove(&watch->unserved);
        report_no_leader(watch->call);
    }
}

/* Whether a node has refused the watch's revision as invalid only because the node is behind. A
 * watch that has started got its revision from the cluster, so only the leader's refusal counts.
 * Any other node that refuses it is behind without knowing it. */
static bool is_node_behind(const struct raftkv_pending *call, const Raftkv__V1__Error *error) {
    return (int)error->code == ERROR_INVALID_ARGUMENT && call->give_up == GIVE_UP_AT_DEADLINE &&
           (!*error->leader_name ||
            loop_now() - call->sent_at >= REFUSED_AT_ONCE_MS + call_allowance(call));
}

static bool watch_answered(struct raftkv_pending *call, Raftkv__V1__Response *response) {
    struct watch *watch = call->owner;
    const char *leader_address = NULL;
    struct failure failure;
    /* Only a member of a cluster starts a watch, or judges its revision. */
    bool is_member = !response->error || (int)response->error->code == ERROR_INVALID_ARGUMENT;

    if (is_member && call_recheck_cluster(call)) {
        response_release(response);
        return true;
    }
    if (!response->error) {
        take_events(call, response);
        return true;
    }
    note_unserved(watch);
    failure_of(&failure, response->error);
    position_skip(&watch->position, response->error->resume_revision);
    if (is_node_behind(call, response->error)) {
        failure.code = *response->error->leader_name ? ERROR_UNAVAILABLE : ERROR_NO_LEADER;
        leader_address = response->error->leader_address;
    }
    switch ((int)failure.code) {
    case ERROR_COMPACTED: /* another node may retain more */
        watch->compacted = failure;
        break;
    case ERROR_UNAVAILABLE:
    case ERROR_BUSY:
    case ERROR_NO_LEADER:
    case ERROR_NOT_LEADER:
    case ERROR_TIMEOUT: /* the node has not reached the revision yet */
        break;
    default:
        return false;
    }
    call_try_elsewhere(call, &failure, leader_address);
    if (failure.code == ERROR_NO_LEADER)
        report_no_leader(call);
    response_release(response);
    return true;
}

/* ---- another node ---- */

/* Counts an endpoint on which the watch has failed. Once all endpoints have been tried, and one of
 * them has compacted the changes that the watch needs, fails the watch and returns true. */
static bool watch_missed(struct raftkv_pending *call) {
    struct watch *watch = call->owner;

    note_unserved(watch);
    if (watch->limit_ms > 0 && call->deadline == LOOP_NEVER)
        call_set_deadline(call, loop_now() + watch->limit_ms);
    if (++watch->missed < client_count_addresses(call->client) || !watch->compacted.code)
        return false;
    call->reached_node = true;
    client_call_fail(call, &watch->compacted);
    return true;
}

/* A watch that is sent again starts at the first change that has not arrived. */
static void watch_resume(struct raftkv_pending *call) {
    struct watch *watch = call->owner;
    const char *reason;
    ProtobufCMessage *message;
    Raftkv__V1__WatchRequest *body;

    watch->started = false;
    if (call->tries == 0)
        return;
    position_resume(&watch->position);
    if (watch->position.next == 0)
        return;
    check(unpack(call->field ? &raftkv__v1__watch_request__descriptor
                             : &raftkv__v1__request__descriptor,
                 call->frame + FRAME_HEAD_MAX, call->size, &unpack_client_limits, &message,
                 &reason) == 0);
    body =
        call->field ? (Raftkv__V1__WatchRequest *)message : ((Raftkv__V1__Request *)message)->watch;
    body->from_revision = watch->position.next;
    free(call->frame);
    call->client->calls_bytes -= call->size;
    call->frame = pack(message, FRAME_HEAD_MAX, &call->size);
    call->client->calls_bytes += call->size;
    protobuf_c_message_free_unpacked(message, NULL);
}

void watch_begin(struct raftkv_pending *call) {
    static const struct call_hooks hooks = {
        .sending = watch_resume,
        .answered = watch_answered,
        .missed = watch_missed,
        .revision = watch_revision,
        .cancelled = watch_end,
        .freed = watch_free,
    };
    struct watch *watch = xcalloc(1, sizeof *watch);

    watch->call = call;
    list_init(&watch->unserved);
    note_unserved(watch);
    call->hooks = &hooks;
    call->owner = watch;
    call->streams = true;
}
