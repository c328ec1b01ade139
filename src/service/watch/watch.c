#include "service/watch/watch.h"

#include <sys/param.h>

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

enum {
    LEADER_CHECK_MS = 500,
    SWEEP_RANGES = 4096, /* the most ranges of ended watches to remove in one tick */
};

/* ---- start and stop ---- */

static void init(struct service *service, const struct service_options *) {
    struct watches *watches = service->watches = xcalloc(1, sizeof *watches);

    list_init(&watches->watchers);
    list_init(&watches->early);
    list_init(&watches->behind);
    list_init(&watches->in_gap);
    list_init(&watches->suspended);
    list_init(&watches->deferred);
    list_init(&watches->live);
    list_init(&watches->ended);
    list_init(&watches->progress);
    for (size_t i = 0; i < WATCH_FILTERS; i++)
        watches->indexes[i].seed = service->host->microseconds(service->host);
    watches->newest = service->seen.applied_index;
}

static void end_all(struct service *service, const struct failure *failure, bool defer_locks) {
    struct watches *watches = service->watches;

    LIST_EACH (struct watcher, watcher, &watches->watchers, link) {
        LIST_EACH (struct watch, watch, &watcher->watches, of_watcher) {
            if (!defer_locks || !watch->of_lock)
                watch_end(watch, failure, watch_resume_revision(watch));
            else if (watch->phase != WATCH_DEFERRED)
                watch_defer(watch);
        }
    }
}

static void drain(struct service *service) {
    struct failure failure;

    failure_set(&failure, ERROR_UNAVAILABLE,
                "Member %s is stopping; resume the watch on another member.",
                service->identity->name);
    end_all(service, &failure, false);
    watch_progress_answer(service);
}

/* Ends or defers all watches if the node may not serve them, so that they resume elsewhere. */
static void view_changed(struct service *service) {
    struct failure failure;

    if (service_check_use(service, USE_WATCH, &failure) == 0)
        return;
    end_all(service, &failure, true);
    watch_progress_answer(service);
}

static void deinit(struct service *service) {
    drain(service);
    LIST_DRAIN (struct watcher, watcher, &service->watches->watchers, link)
        watcher->service = NULL;
    LIST_EACH (struct watch, watch, &service->watches->ended, link)
        free(watch);
    watch_history_deinit(service);
    watch_gap_deinit(service);
    free(service->watches->matches);
    free(service->watches->answer);
    free(TAKE(service->watches));
}

/* ---- timers and statistics ---- */

/* Tells the live watches when the leader is lost or found. This is polled, because a member forgets
 * a silent leader without any event. */
static void check_leader(struct service *service, uint64_t now) {
    struct watches *watches = service->watches;
    bool before = watches->no_leader;
    struct member_view view;

    watches->leader_check_at = now + LEADER_CHECK_MS;
    member_get_view(service->member, &view);
    if (view.leader != 0)
        watches->no_leader_at = 0;
    else if (watches->no_leader_at == 0)
        watches->no_leader_at = now + WATCH_NO_LEADER_MS;
    watches->no_leader = view.leader == 0 && now >= watches->no_leader_at;
    if (watches->no_leader == before)
        return;
    LIST_DRAIN (struct watch, watch, &watches->live, link) {
        watch_move_to(watch, WATCH_LIVE);
        if (watch_needs_progress(watch))
            watch_send_progress(watch, watches->newest);
    }
}

static void tick(struct service *service) {
    struct watches *watches = service->watches;
    uint64_t now = service->host->now(service->host);

    if (watches->count > 0 && now >= watches->leader_check_at)
        check_leader(service, now);
    while (!list_empty(&watches->live)) {
        struct watch *watch = container_of(watches->live.next, struct watch, link);

        if (now < watch->sent_at + WATCH_PROGRESS_MS)
            break;
        if (watch_needs_progress(watch)) {
            watch_send_progress(watch, watches->newest);
            continue;
        }
        watch->sent_at = now;
        watch_move_to(watch, WATCH_LIVE);
    }
    if (now >= watches->early_expiry)
        watches_expire_early(service, now);
    watch_history_tick(service, now);
    watches_expire_suspended(service);
    watches_expire_deferred(service);
    watch_progress_answer(service);
    if (!list_empty(&watches->ended))
        watches_sweep(watches, SWEEP_RANGES);
}

/* Progress responses need no deadline of their own: they are sent at the next check_leader(). */
static uint64_t deadline(const struct service *service) {
    const struct watches *watches = service->watches;
    uint64_t time = watch_history_deadline(service);

    if (watches->count > 0)
        time = MIN(time, watches->leader_check_at);
    if (!list_empty(&watches->early))
        time = MIN(time, watches->early_expiry);
    if (!list_empty(&watches->ended)) {
        uint64_t sweep = service->host->now(service->host) + 1;

        time = MIN(time, sweep);
    }
    return time;
}

static size_t count_behind(struct watches *watches) {
    size_t count = list_count(&watches->behind);

    LIST_EACH (struct watcher, watcher, &watches->watchers, link)
        count += list_count(&watcher->held);
    return count;
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    struct watches *watches = service->watches;

    statistics_add(statistics, STATISTIC_WATCHES_OPEN, NULL, watches->count);
    statistics_add(statistics, STATISTIC_WATCHES_BEHIND, NULL, count_behind(watches));
    statistics_add(statistics, STATISTIC_WATCHES_BYTES, NULL, watches->bytes);
    statistics_add(statistics, STATISTIC_WATCHES_EVENTS, NULL, watches->events);
}

/* ---- applied changes ---- */

bool service_wants_changes(const struct service *service, unsigned *ret_parts) {
    *ret_parts = (service->watches->with_values > 0 ? KV_VALUE : 0) |
                 (service->watches->with_previous > 0 ? KV_PREVIOUS_VALUE : 0);
    return service->watches->count > 0 || !list_empty(&service->authors.list);
}

/* Makes the live watches fall behind, so that they read the applied batch from the history. */
static void leave_behind(struct service *service, uint64_t first_index, bool with_grace) {
    LIST_DRAIN (struct watch, watch, &service->watches->live, link) {
        if (watch->next.revision < first_index)
            watch_set_next(watch, (struct kv_position){.revision = first_index});
        if (with_grace)
            watch_grace_begin(watch);
        watch_settle(watch);
    }
}

static void applied(struct service *service, const struct service_batch *batch) {
    struct watches *watches = service->watches;
    uint64_t last_index = batch->first_index + batch->count - 1;

    watches->before_batch = batch->first_index - 1;
    watches->newest = last_index;
    if (watches->count == 0)
        return;
    if (!batch->changes || batch->changes->too_many)
        leave_behind(service, batch->first_index, true);
    else if (batch->changes->count > 0)
        watch_feed_give(service, &(struct watch_feed){
                                     .events = batch->changes->events,
                                     .count = batch->changes->count,
                                     .end.revision = last_index + 1,
                                 });
    watch_grace_follow(service);
    watches_settle_early(service);
    watch_progress_answer(service);
}

/* A state transfer makes this node skip revisions. This makes the live watches read those revisions
 * from the new state's history. */
static void state_replaced(struct service *service, uint64_t index) {
    uint64_t first_skipped = service->watches->newest + 1;

    service->watches->newest = index;
    watch_slices_expire(&service->watches->slices, UINT64_MAX);
    watch_grace_follow(service);
    leave_behind(service, first_skipped, false);
    watches_settle_early(service);
    watch_progress_answer(service);
}

static const struct request_handler *const handlers[] = {watch_handlers, NULL};

const struct feature watch_feature = {
    .handlers = handlers,
    .init = init,
    .drain = drain,
    .deinit = deinit,
    .deadline = deadline,
    .tick = tick,
    .flush = watch_history_advance,
    .view_changed = view_changed,
    .access_changed = watches_check_rights,
    .roles_known_changed = watches_follow_roles,
    .applied = applied,
    .state_replaced = state_replaced,
    .add_statistics = add_statistics,
};
