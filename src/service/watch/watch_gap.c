/*
 * A client resumes a watch after the last event that it received. For quiet keys, that revision may
 * have been compacted long ago. If kv/mvcc/gaps.h finds that such a watch has missed nothing, the
 * watch continues from the start of the history. Otherwise it ends with Compacted.
 *
 * Progress notifications would give a later revision to resume from, but most etcd clients ignore
 * it.
 *
 * If a watch has had no events, etcd's Go client resumes it at the revision at which the watch was
 * created, not after it. The client thus asks for the changes of that revision, which may have been
 * compacted. For watches on the etcd port, the node then reconstructs those changes from the keys
 * at the start of the history, and from its summary of compacted deletes.
 */
#include "base/memory.h"
#include "kv/mvcc/gaps.h"
#include "service/core/core.h"
#include "service/core/response.h"
#include "service/watch/watches.h"

enum { JOB_RANGES = 256 }; /* watches join a job until it has this many keys and ranges */

struct gap_job {
    struct reader_job job;
    struct service *service; /* NULL once the service is freed */
    struct kv_gap gaps[JOB_RANGES];
    size_t count;
    struct arena memory; /* copies of the keys, because a watch may end while the job runs */
    struct kv_gap_result result;
};

void watch_gap_enter(struct watch *watch) {
    /* End a watch that has received only part of a revision: it has missed the rest. */
    if (watch->more || watch->next.number > 0 || watch->next.key.size > 0) {
        watch_end_compacted(watch);
        return;
    }
    watch->gap = NULL;
    watch_move_to(watch, WATCH_IN_GAP);
}

static void send_rebuilt(struct watch *watch, const struct kv_changes *rebuilt) {
    _cleanup_free_ struct response_event *memory = xmalloc(rebuilt->count * sizeof *memory);
    _cleanup_free_ Raftkv__V1__Event **events = xmalloc(rebuilt->count * sizeof *events);
    Raftkv__V1__WatchResponse response = RAFTKV__V1__WATCH_RESPONSE__INIT;

    for (size_t i = 0; i < rebuilt->count; i++) {
        const struct kv_event *event = &rebuilt->events[i];

        if (!(event->change.deleted ? watch->without_deletes : watch->without_puts))
            events[response.n_events++] = response_event(event, watch->parts, &memory[i]);
    }
    response.events = events;
    response.revision = watch->next.revision;
    watch_send_progress(watch, watch->next.revision - 1);
    watch->begun = true;
    watch_send(watch, &response);
}

static void resolve(struct watch *watch, uint64_t floor) {
    const struct watcher_options *options = &watch->watcher->options;
    const struct kv_gap *gap = watch->gap;

    if (!gap->empty) {
        watch_end_compacted(watch);
        return;
    }
    /* If the watcher cannot accept the events now, the watch is held, and is checked again
     * later. */
    if (gap->events.count == 0 || options->takes(options->data)) {
        if (gap->events.count > 0)
            send_rebuilt(watch, &gap->events);
        if (watch->next.revision <= floor)
            watch_set_next(watch, (struct kv_position){.revision = floor + 1});
    }
    watch_settle(watch);
}

/* Passes the job's results to its watches, which are the first in the list `in_gap`. */
static void finish(struct service *service, const struct gap_job *job) {
    struct watches *watches = service->watches;

    watches->gap_job = NULL;
    LIST_EACH (struct watch, watch, &watches->in_gap, link) {
        if (!watch->gap)
            break;
        /* The job has read a new state whose roles are not in force yet. The watch continues once
         * they are. */
        if (job->result.applied > watches->newest)
            watch_settle(watch);
        else if (watch->gap < job->gaps + job->result.checked)
            resolve(watch, job->result.floor);
        else
            watch->gap = NULL;
    }
    watch_gap_advance(service);
    watch_progress_answer(service);
}

static void check_work(struct reader_job *base, struct state *view) {
    struct gap_job *job = container_of(base, struct gap_job, job);

    job->result = kv_check_gaps(view, job->gaps, job->count);
}

static void check_done(struct reader_job *base) {
    struct gap_job *job = container_of(base, struct gap_job, job);

    if (job->service)
        finish(job->service, job);
    for (size_t i = 0; i < job->count; i++)
        kv_changes_deinit(&job->gaps[i].events);
    arena_deinit(&job->memory);
    free(job);
}

static void join(struct gap_job *job, struct watch *watch) {
    struct kv_interest *interests =
        arena_take(&job->memory, watch->range_count * sizeof *interests);

    for (size_t i = 0; i < watch->range_count; i++)
        interests[i] = watch_copy_interest(watch, i, &job->memory);
    watch->gap = &job->gaps[job->count++];
    *watch->gap = (struct kv_gap){
        .from = watch->next.revision,
        .interests = interests,
        .count = watch->range_count,
        .rebuilds_first = !watch->begun && watch->watcher->options.resumes_early,
    };
}

void watch_gap_advance(struct service *service) {
    struct watches *watches = service->watches;
    struct gap_job *job;
    size_t ranges = 0;

    if (watches->gap_job || list_empty(&watches->in_gap))
        return;
    job = xcalloc(1, sizeof *job);
    job->job = (struct reader_job){check_work, check_done, .is_bulk = true};
    job->service = service;
    LIST_EACH (struct watch, watch, &watches->in_gap, link) {
        if (ranges >= JOB_RANGES)
            break;
        join(job, watch);
        ranges += watch->range_count;
    }
    watches->gap_job = job;
    reader_lanes_submit(service->reader_lanes, &job->job);
}

void watch_gap_deinit(struct service *service) {
    if (service->watches->gap_job)
        service->watches->gap_job->service = NULL;
}
