/* Responses without events, which tell a client that it has missed nothing up to a revision. */
#include "api/etcd/watch/stream.h"

enum {
    REQUESTS_MAX = 1024,        /* unanswered progress requests; further ones are not counted */
    POLLS = 100,                /* attempts to answer, 1 ms apart; after that, one per tick */
    REPEAT_MS = 10 * 60 * 1000, /* the delay before an unchanged revision is reported again */
};

static void send_progress(struct etcd_stream *stream, int64_t id, uint64_t revision) {
    Etcd__WatchResponse response = etcd_watch_response(stream, id, revision);

    rpc_send(stream->call->rpc, &response.base);
}

/* Whether the watch may report progress, and at which revision. A client resumes after the reported
 * revision, so that revision must be at least start_revision - 1. */
static bool is_current(const struct etcd_watch *watch, uint64_t *ret_revision) {
    return !watch->error && !watch->stream->split.watch &&
           watcher_is_current(watch->watcher, ret_revision) &&
           *ret_revision + 1 >= watch->start_revision;
}

static bool all_are_current(struct etcd_stream *stream, uint64_t *revision) {
    LIST_EACH (struct etcd_watch, watch, &stream->watches, link)
        if (!is_current(watch, revision) || *revision < stream->progress_revision)
            return false;
    return true;
}

void etcd_progress_answer(struct etcd_stream *stream) {
    uint64_t revision = stream->progress_revision;

    if (stream->progress_requests == 0)
        return;
    if (all_are_current(stream, &revision)) {
        for (; stream->progress_requests > 0; stream->progress_requests--)
            send_progress(stream, ETCD_NO_WATCH, revision);
    } else if (stream->progress_polls > 0) {
        stream->progress_polls--;
        etcd_schedule(stream->call->etcd, &stream->task);
    }
}

/* The answer is deferred, so that a burst of requests visits the watches only once. */
void etcd_progress_request(struct etcd_stream *stream) {
    if (stream->progress_requests < REQUESTS_MAX) {
        stream->progress_requests++;
        stream->progress_revision = etcd_revision(stream->call->etcd);
    }
    stream->progress_polls = POLLS;
    etcd_schedule(stream->call->etcd, &stream->task);
}

static void notify(struct etcd_watch *watch) {
    uint64_t interval = watch->stream->call->etcd->settings.progress_ms, revision;

    watch->quiet_ms += ETCD_TICK_MS;
    if (!watch->progress_notify || watch->quiet_ms < (interval ?: WATCH_PROGRESS_MS) ||
        !is_current(watch, &revision) || !rpc_has_capacity(watch->stream->call->rpc))
        return;
    if (interval == 0 && revision == watch->sent_revision && watch->quiet_ms < REPEAT_MS)
        return; /* some clients reload all their data when a revision repeats */
    watch->sent_revision = revision;
    watch->quiet_ms = 0;
    send_progress(watch->stream, watch->id, revision);
}

void etcd_progress_tick(struct etcd_call *call) {
    struct etcd_stream *stream = call->data;

    etcd_progress_answer(stream);
    LIST_EACH (struct etcd_watch, watch, &stream->watches, link)
        notify(watch);
}
