/*
 * Reads the history for watches that are behind, one slice at a time:
 *
 * 1. The slice starts at the position of one watch. Watches a little ahead of it join the slice.
 * 2. A job reads the events of each watch's keys, from that watch's position on. The job runs on a
 *    reader lane if it needs the disk or is part of a long catch-up, and else on the state lane.
 * 3. The slice is passed to watch_slices.c, which keeps it and delivers its events.
 * 4. A watch that has now received all applied changes becomes live, in the same turn of the loop.
 *
 * Whenever a connection can take more, all watches that wait for it are resumed, although the first
 * few fill it again.
 *
 * No entry can be applied during a read on the state lane, so a watch can catch up even under
 * steady writes. Tenants take turns, so that a watch with a long way to catch up does not delay one
 * with a short way.
 */
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "service/watch/watches.h"
#include "store/state/view.h"

/* Sizes of slices; see kv_event_slice.size. A large slice needs most of a value file, so the file
 * is read sequentially. On the state lane, slices are smaller, because a large one would delay
 * writes for too long. */
enum {
    SMALL_SLICE = 512 * 1024,
    LARGE_SLICE = 10 * 1024 * 1024,
    STATE_LANE_SLICE_MAX = 4 * 1024 * 1024,
};

struct history_job {
    struct job job;
    struct reader_job reader_job;
    struct service *service; /* NULL once the service is freed */
    struct state *state;
    struct buffer interests; /* of struct kv_interest, with their keys in the slice */
    size_t key_bytes;
    struct watch_slice *slice;
    int result;
};

/* ---- the result of a read ---- */

static void keep_slice(struct service *service, struct watch_slice *slice) {
    struct watches *watches = service->watches;
    uint64_t end = slice->content.next.revision;

    LIST_EACH (struct watch, watch, &watches->behind, link)
        if (watch->slice == slice->number)
            watch_confirm(watch);
    if (watches->slices.count == 0)
        watches->history.long_before = 0;
    if (end <= slice->content.applied) /* the slice was full before it reached the present */
        watches->history.long_before = MAX(watches->history.long_before, end);
    watch_slices_add(service, slice);
}

static void handle_compacted(struct service *service, const struct kv_event_slice *slice) {
    LIST_EACH (struct watch, watch, &service->watches->behind, link)
        if (watch->next.revision < slice->next.revision &&
            (slice->with_pinned || !watch_is_in_grace(watch)))
            watch_gap_enter(watch);
    watch_gap_advance(service);
}

static void end_unreadable(struct service *service, int error) {
    struct failure failure;

    failure_set(&failure, ERROR_INTERNAL,
                "Member %s cannot read its history: %s. Resume the watch on another member.",
                service->identity->name,
                error == -ENODATA ? "a file is damaged" : strerror(-error));
    while (!list_empty(&service->watches->behind)) {
        struct watch *watch = container_of(service->watches->behind.next, struct watch, link);

        watch_end(watch, &failure, watch->next.revision);
    }
    service->node->read_failed(service->node->data, error);
}

static void finish(struct service *service, struct history_job *job) {
    struct watches *watches = service->watches;

    watches->history.job = NULL;
    /* Drop a slice from a new state whose roles are not in force yet. It is read again when they
     * are. */
    watches->history.applied = job->slice->content.applied;
    if (watches->history.applied > watches->newest)
        return;
    if (job->result == 0)
        keep_slice(service, TAKE(job->slice));
    else if (job->result == ERROR_COMPACTED)
        handle_compacted(service, &job->slice->content);
    else
        end_unreadable(service, job->result);
    watches->slices.may_serve = true;
    watch_history_advance(service);
}

/* ---- the job ---- */

static size_t count_interests(const struct history_job *job) {
    return job->interests.size / sizeof(struct kv_interest);
}

/* Runs on a lane, so it may use only the job, its slice and the state. */
static void read_slice(struct history_job *job, struct state *state) {
    job->result =
        kv_read_events(state, job->slice->from, (const struct kv_interest *)job->interests.data,
                       count_interests(job), &job->slice->content);
}

static void end_job(struct history_job *job) {
    if (job->service)
        finish(job->service, job);
    if (job->slice)
        watch_slice_free(job->slice);
    buffer_deinit(&job->interests);
    free(job);
}

static void reader_work(struct reader_job *base, struct state *view) {
    read_slice(container_of(base, struct history_job, reader_job), view);
}

static void reader_done(struct reader_job *base) {
    end_job(container_of(base, struct history_job, reader_job));
}

static void submit_to_reader(struct history_job *job) {
    job->reader_job = (struct reader_job){reader_work, reader_done, .is_bulk = true};
    reader_lanes_submit(job->service->reader_lanes, &job->reader_job);
}

/* Reads the slice on the state lane. There, the job completes before any later batch does, so a
 * watch can catch up despite steady writes. */
static void state_work(struct job *base) {
    struct history_job *job = container_of(base, struct history_job, job);

    state_refuse_waiting(job->state, STATE_WAIT_NEVER);
    read_slice(job, job->state);
    state_refuse_waiting(job->state, STATE_WAIT_ALWAYS);
}

static void state_done(struct job *base) {
    struct history_job *job = container_of(base, struct history_job, job);
    struct kv_event_slice *content = &job->slice->content;

    if (job->result != -EAGAIN || !job->service) {
        end_job(job);
        return;
    }
    kv_changes_deinit(&content->events);
    *content = (struct kv_event_slice){content->with_pinned, .size = content->size};
    submit_to_reader(job);
}

static void join(struct history_job *job, struct watch *watch) {
    watch->slice = job->slice->number;
    for (size_t i = 0; i < watch->range_count; i++) {
        const struct kv_interest interest = watch_copy_interest(watch, i, &job->slice->keys);

        buffer_append(&job->interests, &interest, sizeof interest);
    }
    job->key_bytes += watch->bytes;
}

/* Limits on the watches that join a slice. */
enum {
    SLICE_RANGES = 2048,
    SLICE_KEY_BYTES = 256 * 1024,
    SLICE_REVISIONS = 128 * 1024, /* about as far as a slice can reach */
};

static void choose_watches(struct watches *watches, struct history_job *job, struct watch *first) {
    join(job, first);
    LIST_EACH (struct watch, watch, &watches->behind, link) {
        if (count_interests(job) >= SLICE_RANGES || job->key_bytes >= SLICE_KEY_BYTES)
            break;
        if (job->slice->content.with_pinned && watch_is_compacted(watch))
            continue;
        if (watch != first && !kv_is_before(watch->next, first->next) &&
            watch->next.revision - first->next.revision < SLICE_REVISIONS)
            join(job, watch);
    }
}

static void start_job(struct service *service, struct watch *first, size_t size) {
    struct watches *watches = service->watches;
    struct history_job *job = xcalloc(1, sizeof *job);
    struct watch_slice *slice = xcalloc(1, sizeof *slice);
    bool is_long = size == LARGE_SLICE && first->next.revision <= watches->history.long_before;

    slice->number = ++watches->history.reads;
    slice->from = first->next;
    slice->from.key = watch_copy_key(first->next.key, &slice->keys);
    slice->content.with_pinned = watch_is_in_grace(first);
    slice->content.size = is_long ? size : MIN(size, STATE_LANE_SLICE_MAX);
    job->job = (struct job){.run = state_work, .done = state_done};
    job->service = service;
    job->state = service->state;
    job->slice = slice;
    choose_watches(watches, job, first);
    watches->history.job = job;
    if (is_long)
        submit_to_reader(job);
    else
        service->host->submit(service->host, LANE_STATE, &job->job);
}

/* ---- gathering new watches ---- */

/* A client that restarts opens many watches at the same old revision, one after another. To share
 * the reads, they wait until no new watch has arrived for GATHER_MS, but no longer than
 * GATHER_MAX_MS. */
enum { GATHER_MS = 20, GATHER_MAX_MS = 250 };

void watch_history_gather(struct watch *watch) {
    struct watches *watches = watch->watcher->service->watches;

    if (watch->phase != WATCH_BEHIND || watches->slices.count == 0 ||
        watch->next.revision >= watches->history.long_before || watch_is_compacted(watch))
        return;
    watches->history.gather_until = watch->requested_at + GATHER_MS;
    watch_confirm(watch); /* the client may wait for this before it starts another watch */
}

static bool waits_for_others(const struct watch_history *history, const struct watch *watch,
                             uint64_t now) {
    return now < history->gather_until && now < watch->requested_at + GATHER_MAX_MS &&
           watch->next.revision <= history->long_before;
}

/* ---- choosing the watch that starts the next slice ---- */

static struct watch *find_farthest_behind(const struct watches *watches, uint64_t now) {
    struct watch *found = NULL;

    LIST_EACH (struct watch, watch, &watches->behind, link)
        if ((!found || kv_is_before(watch->next, found->next)) &&
            !waits_for_others(&watches->history, watch, now))
            found = watch;
    return found;
}

/* Returns NULL if the watch has neither a user nor a connection. */
static struct tenant *tenant_of(const struct watch *watch) {
    const struct watcher *watcher = watch->watcher;

    if (watch->charge.tenant || !watcher->options.client)
        return watch->charge.tenant;
    return tenant_of_client(watcher->service, watcher->options.client);
}

/* Picks the tenant that has gone longest without a turn, and returns its longest-waiting watch. */
static struct watch *take_tenants_turn(const struct watches *watches, uint64_t now) {
    struct tenant *chosen = NULL;
    struct watch *found = NULL;

    LIST_EACH (struct watch, watch, &watches->behind, link) {
        struct tenant *tenant = tenant_of(watch);

        if (waits_for_others(&watches->history, watch, now))
            continue;
        if (!found && !tenant)
            return watch;
        if (!found || (tenant && tenant->history_slice < chosen->history_slice)) {
            found = watch;
            chosen = tenant;
        }
    }
    if (chosen)
        chosen->history_slice = watches->history.reads + 1;
    return found;
}

/* A watch gets a large slice only after it has consumed a whole slice. This excludes a new watch,
 * which others may soon follow. It also excludes a watch that was too slow to finish its last slice
 * before that was dropped, and would waste most of a large one. */
static bool can_use_large_slice(const struct watch *watch) {
    return watch->read_to > 0 && watch->next.revision >= watch->read_to;
}

/* Starts to read the next slice. The slices alternate between the watch that is farthest behind and
 * a watch of the next tenant. So neither one long catch-up nor many catch-ups delay another
 * tenant's watch. Only the watch that is farthest behind gets large slices. It thus catches up with
 * the other watches, and from then on they all use the same slices. */
static void read_next_slice(struct service *service) {
    struct watches *watches = service->watches;
    uint64_t now = service->host->now(service->host);
    struct watch *farthest = find_farthest_behind(watches, now), *first;
    bool is_large;

    watches->history.is_gathering = !farthest;
    if (!farthest)
        return;
    first = watches->history.is_tenants_turn ? take_tenants_turn(watches, now) : farthest;
    watches->history.is_tenants_turn = !watches->history.is_tenants_turn;
    is_large = !kv_is_before(farthest->next, first->next) && can_use_large_slice(first);
    start_job(service, first, is_large ? LARGE_SLICE : SMALL_SLICE);
}

/* Moves a watch to WATCH_HELD if it has used a slice and its connection is full. A connection's
 * watches finish a slice one after another. If the first to finish were not held, it would read the
 * next slice without the others. */
static void hold_blocked(struct watches *watches) {
    LIST_EACH (struct watch, watch, &watches->behind, link)
        if (watch->read_to > 0 && !watch_takes_more(watch))
            watch_move_to(watch, WATCH_HELD);
}

/* While earlier slices are being delivered, the next read waits for at most this many turns of the
 * loop. */
enum { POSTPONED_MAX = 16 };

void watch_history_advance(struct service *service) {
    struct watches *watches = service->watches;
    struct watch_history *history = &watches->history;

    if (watches->slices.may_serve) {
        history->is_gathering = false;
        watch_slices_serve(service);
        watch_progress_answer(service);
    }
    service->features_need_flush |= watches->slices.may_serve || !list_empty(&watches->behind);
    if (history->job || history->is_gathering || list_empty(&watches->behind) ||
        history->applied > watches->newest)
        return;
    if (watches->slices.may_serve && ++history->postponed <= POSTPONED_MAX)
        return;
    history->postponed = 0;
    hold_blocked(watches);
    if (!list_empty(&watches->behind))
        read_next_slice(service);
}

uint64_t watch_history_deadline(const struct service *service) {
    const struct watches *watches = service->watches;
    uint64_t time = watch_slices_deadline(&watches->slices);

    if (watches->slices.may_serve)
        return service->host->now(service->host) + 1;
    return watches->history.is_gathering ? MIN(time, watches->history.gather_until) : time;
}

void watch_history_tick(struct service *service, uint64_t now) {
    watch_slices_expire(&service->watches->slices, now);
    service->watches->history.is_gathering = false;
}

void watch_history_deinit(struct service *service) {
    if (service->watches->history.job)
        service->watches->history.job->service = NULL;
    watch_slices_expire(&service->watches->slices, UINT64_MAX);
}
