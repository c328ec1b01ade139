/*
 * Reads the history for watches that are behind, one slice at a time:
 *
 * 1. One watch sets the start, and others that are a little ahead of it join the slice.
 * 2. The state lane reads the events of their keys, with the values that they want.
 * 3. The events are delivered like those of a batch.
 * 4. A watch that now has everything applied becomes live, in the same turn of the loop.
 */
#include <errno.h>
#include <string.h>

#include "base/defect.h"
#include "base/memory.h"
#include "kv/mvcc/events.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

/* Limits on the watches that join a slice. */
enum {
    SLICE_RANGES = 2048,
    SLICE_KEY_BYTES = 256 * 1024,
    SLICE_REVISIONS = 32 * 1024, /* about as far as a slice can reach */
};

struct history_job {
    struct job job;
    struct service *service; /* NULL once the service is freed */
    struct state *state;
    struct kv_position from;
    struct kv_interest interests[SLICE_RANGES + WATCH_KEYS_MAX];
    size_t count;
    struct arena keys; /* copies, because a watch may end while the job runs */
    size_t key_bytes;
    struct kv_event_slice slice;
    int result;
};

/* ---- delivering a slice ---- */

/* Moves the watches of the current slice to a list. A first response confirms that the history
 * reaches back far enough. */
static void take_members(struct watches *watches, struct kv_position end, struct list *members) {
    struct list *element = watches->behind.next;

    list_init(members);
    while (element != &watches->behind) {
        struct watch *watch = container_of(element, struct watch, link);

        element = element->next;
        if (watch->slice != watches->slices)
            continue;
        if (!watch->begun)
            watch_send_progress(watch, watch->next.revision - 1);
        watch->begun = true;
        if (!kv_is_before(watch->next, end))
            continue;
        list_remove(&watch->link);
        list_append(members, &watch->link);
    }
}

static void give(struct service *service, const struct history_job *history) {
    struct watches *watches = service->watches;
    const struct watch_feed feed = {&history->slice.events, history->slice.next, watches->slices};
    struct list members, *element;

    take_members(watches, feed.end, &members);
    watch_feed_give(service, &feed);
    /* Watches that did not accept all events have already left the list. */
    while ((element = list_pop(&members))) {
        struct watch *watch = container_of(element, struct watch, link);

        watch_set_next(watch, feed.end);
        if (watch->more && feed.end.revision > watch->sent + 1)
            watch_send_progress(watch, feed.end.revision - 1);
        if (DEFECT(WATCH_SKIPS_AT_THE_SWITCH))
            watch->next.revision = watches->newest + 2;
        watch_settle(watch);
    }
}

static void end_lost(struct service *service, const struct kv_event_slice *slice) {
    struct list *element = service->watches->behind.next;

    while (element != &service->watches->behind) {
        struct watch *watch = container_of(element, struct watch, link);

        element = element->next;
        if (watch->next.revision < slice->next.revision &&
            (slice->with_pinned || !watch_is_in_grace(watch)))
            watch_gap_enter(watch);
    }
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
    service->node->state_failed(service->node->data, error);
}

static void finish(struct service *service, const struct history_job *history) {
    service->watches->history_job = NULL;
    /* The slice is from a new state whose roles are not in force yet. It is read again after
     * watches_state_replaced(). */
    if (history->slice.applied > service->watches->newest)
        return;
    if (history->result == 0)
        give(service, history);
    else if (history->result == ERROR_COMPACTED)
        end_lost(service, &history->slice);
    else
        end_unreadable(service, history->result);
    watch_history_advance(service);
}

/* ---- reading a slice ---- */

static void history_work(struct job *job) {
    struct history_job *history = container_of(job, struct history_job, job);

    history->result = kv_read_events(history->state, history->from, history->interests,
                                     history->count, &history->slice);
}

static void history_done(struct job *job) {
    struct history_job *history = container_of(job, struct history_job, job);

    if (history->service)
        finish(history->service, history);
    kv_changes_deinit(&history->slice.events);
    arena_deinit(&history->keys);
    free(history);
}

static struct bytes copy_key(struct arena *memory, struct bytes key) {
    key.data = key.size ? memcpy(arena_take(memory, key.size), key.data, key.size) : NULL;
    return key;
}

void watch_copy_interests(const struct watch *watch, struct arena *memory,
                          struct kv_interest *ret) {
    for (size_t i = 0; i < watch->range_count; i++)
        ret[i] = (struct kv_interest){
            .first = copy_key(memory, watch->ranges[i].range.first),
            .end = copy_key(memory, watch->ranges[i].range.end),
            .parts = watch->parts,
        };
}

static void join(struct history_job *history, struct watch *watch) {
    watch->slice = history->service->watches->slices;
    watch_copy_interests(watch, &history->keys, &history->interests[history->count]);
    history->count += watch->range_count;
    history->key_bytes += watch->bytes;
}

/* NULL for a watch without a user or a connection. */
static struct tenant *tenant_of(const struct watch *watch) {
    const struct watcher *watcher = watch->watcher;

    if (watch->charge.tenant || !watcher->options.client)
        return watch->charge.tenant;
    return tenant_of_client(watcher->service, watcher->options.client);
}

/* The watch that has waited longest, of the tenant whose last turn is longest ago. */
static struct watch *take_turn(const struct watches *watches) {
    struct watch *first = container_of(watches->behind.next, struct watch, link);
    struct tenant *chosen = tenant_of(first);

    if (!chosen)
        return first;
    for (struct list *i = watches->behind.next; i != &watches->behind; i = i->next) {
        struct watch *watch = container_of(i, struct watch, link);
        struct tenant *tenant = tenant_of(watch);

        if (tenant && tenant->history_slice < chosen->history_slice) {
            first = watch;
            chosen = tenant;
        }
    }
    chosen->history_slice = watches->slices;
    return first;
}

/* Alternates between the watch that is farthest behind, which collects others on its way, and one
 * of the next tenant, so that neither a long catch-up nor many of them delay another's watch. */
static struct watch *choose_first(const struct watches *watches) {
    struct watch *first = container_of(watches->behind.next, struct watch, link);

    if (watches->slices % 2 == 0)
        return take_turn(watches);
    for (struct list *i = watches->behind.next; i != &watches->behind; i = i->next) {
        struct watch *watch = container_of(i, struct watch, link);

        if (kv_is_before(watch->next, first->next))
            first = watch;
    }
    return first;
}

static void choose_members(struct watches *watches, struct history_job *history) {
    struct watch *first = choose_first(watches);

    history->from = first->next;
    history->from.key = copy_key(&history->keys, first->next.key);
    history->slice.with_pinned = watch_is_in_grace(first);
    join(history, first);
    for (struct list *i = watches->behind.next; i != &watches->behind; i = i->next) {
        struct watch *watch = container_of(i, struct watch, link);

        if (history->count >= SLICE_RANGES || history->key_bytes >= SLICE_KEY_BYTES)
            break;
        if (history->slice.with_pinned && !watch_is_in_grace(watch) &&
            watch->next.revision < history->service->compacted_revision)
            continue;
        if (watch != first && !kv_is_before(watch->next, first->next) &&
            watch->next.revision - first->next.revision < SLICE_REVISIONS)
            join(history, watch);
    }
}

void watch_history_advance(struct service *service) {
    struct watches *watches = service->watches;
    struct history_job *history;

    watch_progress_answer(service);
    if (watches->history_job || list_empty(&watches->behind))
        return;
    history = xcalloc(1, sizeof *history);
    history->job = (struct job){.run = history_work, .done = history_done};
    history->service = service;
    history->state = service->state;
    watches->slices++;
    choose_members(watches, history);
    watches->history_job = history;
    service->host->submit(service->host, LANE_STATE, &history->job);
}

void watch_history_deinit(struct service *service) {
    if (service->watches->history_job)
        service->watches->history_job->service = NULL;
}
