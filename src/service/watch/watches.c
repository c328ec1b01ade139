/* Watchers and their watches, which move between the phases of watches.h. */
#include <search.h>

#include "base/check.h"
#include "base/defect.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "metrics/statistics.h"
#include "service/auth/rights.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/core/response.h"
#include "service/watch/watches.h"

enum {
    LEADER_CHECK_MS = 500,
    EXPIRY_SCAN_MS = 50, /* at least, between two scans of the early watches */
    SWEEP_RANGES = 4096, /* of ended watches, removed from the index in one tick */
};

/* ---- answers ---- */

void watch_send(struct watch *watch, Raftkv__V1__WatchResponse *watched) {
    struct service *service = watch->watcher->service;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;

    response.id = watch->id;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_WATCH;
    response.watch = watched;
    service->watches->events += watched->n_events;
    watch->sent = watched->revision;
    watch->more = watched->more;
    watched->no_leader = watch->no_leader = service->watches->no_leader;
    watch->sent_at = service->host->now(service->host);
    watch->watcher->options.send(watch->watcher->options.data, &response);
    if (watch->phase != WATCH_LIVE)
        return;
    list_remove(&watch->link);
    list_append(&service->watches->live, &watch->link);
}

void watcher_send_error(struct watcher *watcher, uint64_t id, const struct failure *failure,
                        uint64_t resume_revision) {
    Raftkv__V1__Error error = response_error(watcher->service, failure);
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;

    error.resume_revision = resume_revision;
    response.id = id;
    response.error = &error;
    watcher->options.send(watcher->options.data, &response);
}

void watch_send_progress(struct watch *watch, uint64_t revision) {
    Raftkv__V1__WatchResponse response = RAFTKV__V1__WATCH_RESPONSE__INIT;

    response.revision = revision;
    watch_send(watch, &response);
}

static bool takes_more(const struct watch *watch) {
    return watch->watcher->options.takes(watch->watcher->options.data);
}

/* Whether an answer without events would tell a live watch anything new, and can be sent. */
static bool needs_progress(const struct watch *watch) {
    const struct watches *watches = watch->watcher->service->watches;
    bool leader_changed =
        watch->no_leader != watches->no_leader && !DEFECT(WATCH_SILENT_WITHOUT_LEADER);

    return (watch->sent < watches->newest || leader_changed) && takes_more(watch);
}

/* ---- phases ---- */

static void lower(uint64_t *bound, uint64_t value) {
    if (value < *bound)
        *bound = value;
}

void watch_move_to(struct watch *watch, enum watch_phase phase) {
    struct watches *watches = watch->watcher->service->watches;
    struct list *lists[] = {
        [WATCH_EARLY] = &watches->early,   [WATCH_LIVE] = &watches->live,
        [WATCH_BEHIND] = &watches->behind, [WATCH_HELD] = &watch->watcher->held,
        [WATCH_ENDED] = &watches->ended,   [WATCH_SUSPENDED] = &watches->suspended,
        [WATCH_IN_GAP] = &watches->in_gap, [WATCH_DEFERRED] = &watches->deferred,
    };

    if (phase == WATCH_EARLY) {
        lower(&watches->early_revision, watch->next.revision);
        lower(&watches->early_expiry, watch->expires_at);
    }
    list_remove(&watch->link);
    if (phase == WATCH_LIVE || phase == WATCH_ENDED)
        list_remove(&watch->grace.link);
    watch->watcher->live -= watch->phase == WATCH_LIVE;
    watch->watcher->live += phase == WATCH_LIVE;
    watch->phase = phase;
    list_append(lists[phase], &watch->link);
}

void watch_set_next(struct watch *watch, struct kv_position next) {
    next.key.data = next.key.size > 0 ? xmemdup(next.key.data, next.key.size) : NULL;
    free(without_const(watch->next.key.data));
    watch->next = next;
}

void watch_settle(struct watch *watch) {
    struct watches *watches = watch->watcher->service->watches;

    if (watch->next.revision <= watches->newest) {
        watch_move_to(watch, takes_more(watch) ? WATCH_BEHIND : WATCH_HELD);
        return;
    }
    watch_move_to(watch, WATCH_LIVE);
    if (!watch->begun || needs_progress(watch)) {
        watch->begun = true;
        watch_send_progress(watch, watches->newest);
    }
}

void watch_start(struct watch *watch) {
    const struct watcher *watcher = watch->watcher;

    if (!watch->begun && watch->next.revision > watcher->service->watches->newest + 1 &&
        !watcher->options.allows_future)
        watch_move_to(watch, WATCH_EARLY);
    else
        watch_settle(watch);
}

/* ---- a watcher's watches ---- */

static int compare_ids(const void *a, const void *b) {
    uint64_t a_id = ((const struct watch *)a)->id, b_id = ((const struct watch *)b)->id;

    return a_id < b_id ? -1 : a_id > b_id;
}

struct watch *watcher_find(const struct watcher *watcher, uint64_t id) {
    struct watch wanted = {.id = id};
    struct watch **found = tfind(&wanted, &watcher->by_id, compare_ids);

    return found ? *found : NULL;
}

static struct watch_index *index_of(struct watches *watches, const struct watch *watch) {
    if (watch->without_puts)
        return &watches->indexes[WATCH_DELETES];
    return &watches->indexes[watch->without_deletes ? WATCH_PUTS : WATCH_ALL];
}

/* Frees ended watches with about this many ranges. One connection may leave a million behind, too
 * many for one turn of the loop. */
static void sweep(struct watches *watches, size_t ranges) {
    struct list *element;

    for (size_t done = 0; done < ranges && (element = list_pop(&watches->ended));) {
        struct watch *watch = container_of(element, struct watch, link);

        for (size_t i = 0; i < watch->range_count; i++, done++)
            watch_index_remove(index_of(watches, watch), &watch->ranges[i].range);
        free(watch);
    }
}

void watch_add(struct watch *watch) {
    struct watcher *watcher = watch->watcher;
    struct watches *watches = watcher->service->watches;

    sweep(watches, watch->range_count); /* so that ended watches cannot pile up */
    for (size_t i = 0; i < watch->range_count; i++)
        watch_index_add(index_of(watches, watch), &watch->ranges[i].range);
    if (!tsearch(watch, &watcher->by_id, compare_ids))
        abort(); /* no memory */
    list_init(&watch->link);
    list_init(&watch->grace.link);
    list_append(&watcher->watches, &watch->of_watcher);
    watcher->count++;
    if (watcher->options.client)
        watcher->options.client->watches++;
    watches->count++;
    watches->with_values += !!(watch->parts & KV_VALUE);
    watches->with_previous += !!(watch->parts & KV_PREVIOUS_VALUE);
    watches->bytes += watch->bytes;
}

void watch_remove(struct watch *watch) {
    struct watcher *watcher = watch->watcher;
    struct watches *watches = watcher->service->watches;

    watch_move_to(watch, WATCH_ENDED);
    watch_set_next(watch, (struct kv_position){0});
    list_remove(&watch->of_watcher);
    tdelete(watch, &watcher->by_id, compare_ids);
    watcher->count--;
    if (watcher->options.client)
        watcher->options.client->watches--;
    if (--watches->count == 0) { /* nothing keeps these up to date from now on */
        watches->no_leader = false;
        watches->no_leader_at = 0;
    }
    watches->with_values -= !!(watch->parts & KV_VALUE);
    watches->with_previous -= !!(watch->parts & KV_PREVIOUS_VALUE);
    watches->bytes -= watch->bytes;
    quota_release(watcher->service, &watch->charge);
    watch->watcher = NULL;
}

void watch_end(struct watch *watch, const struct failure *failure, uint64_t resume_revision) {
    struct watcher *watcher = watch->watcher;
    uint64_t id = watch->id;

    watch_remove(watch);
    watcher_send_error(watcher, id, failure, resume_revision);
}

void watch_end_compacted(struct watch *watch) {
    struct failure failure;

    failure_set(&failure, ERROR_COMPACTED,
                "The changes of revision %llu are no longer retained on member %s; list the keys "
                "again, and watch from the revision of that list plus 1.",
                (unsigned long long)watch->next.revision, watch->watcher->service->identity->name);
    watch_end(watch, &failure, 0);
}

/* The first revision of which it was not sent everything. */
uint64_t watch_resume_revision(const struct watch *watch) {
    uint64_t newest = watch->watcher->service->watches->newest;

    return watch->phase == WATCH_LIVE && watch->next.revision <= newest ? newest + 1
                                                                        : watch->next.revision;
}

static void end_all(struct service *service, const struct failure *failure, bool defer_locks) {
    struct watches *watches = service->watches;
    struct list *next;

    for (struct list *element = watches->watchers.next; element != &watches->watchers;
         element = element->next) {
        struct watcher *watcher = container_of(element, struct watcher, link);

        for (struct list *of = watcher->watches.next; of != &watcher->watches; of = next) {
            struct watch *watch = container_of(of, struct watch, of_watcher);

            next = of->next;
            if (!defer_locks || !watch->of_lock)
                watch_end(watch, failure, watch_resume_revision(watch));
            else if (watch->phase != WATCH_DEFERRED)
                watch_defer(watch);
        }
    }
}

/* Ends those that whoever watches may not have any more. */
static void check_watches(struct watcher *watcher) {
    struct service *service = watcher->service;
    struct list *next;

    if (!roles_known_for(service, &watcher->options.asker))
        return; /* they are suspended, and are checked before they resume */
    for (struct list *of = watcher->watches.next; of != &watcher->watches; of = next) {
        struct watch *watch = container_of(of, struct watch, of_watcher);
        struct failure failure;
        int r = 0;

        next = of->next;
        for (size_t i = 0; i < watch->range_count && r == 0; i++) {
            const struct watched_range *range = &watch->ranges[i].range;

            r = rights_check_reading(service->access, &watcher->options.asker,
                                     &(struct kv_range){.from = range->first, .to = range->end},
                                     &failure);
        }
        if (r != 0)
            watch_end(watch, &failure, watch_resume_revision(watch));
    }
}

void watches_check_rights(struct service *service) {
    struct list *watchers = &service->watches->watchers;

    for (struct list *element = watchers->next; element != watchers; element = element->next)
        check_watches(container_of(element, struct watcher, link));
}

void watcher_set_asker(struct watcher *watcher, const struct asker *asker) {
    watcher->options.asker = *asker;
    check_watches(watcher);
}

void watches_drain(struct service *service) {
    struct failure failure;

    failure_set(&failure, ERROR_UNAVAILABLE,
                "Member %s is stopping; resume the watch on another member.",
                service->identity->name);
    end_all(service, &failure, false);
    watch_progress_answer(service);
}

void watches_view_changed(struct service *service) {
    struct failure failure;

    if (!service_avoids_own_state(&service->seen))
        return;
    service_explain_avoided_state(service, &service->seen, &failure);
    end_all(service, &failure, true);
    watch_progress_answer(service);
}

/* ---- watchers ---- */

struct watcher *watcher_new(struct service *service, const struct watcher_options *options) {
    struct watcher *watcher = xcalloc(1, sizeof *watcher);

    watcher->service = service;
    watcher->options = *options;
    list_init(&watcher->watches);
    list_init(&watcher->held);
    list_append(&service->watches->watchers, &watcher->link);
    return watcher;
}

bool watcher_is_current(const struct watcher *watcher, uint64_t *ret_revision) {
    if (!watcher->service || watcher->live < watcher->count)
        return false;
    *ret_revision = watcher->service->watches->newest;
    return true;
}

void watcher_resume(struct watcher *watcher) {
    struct list held, *element;

    if (list_empty(&watcher->held) || !watcher->options.takes(watcher->options.data))
        return;
    list_init(&held);
    list_move(&held, &watcher->held);
    while ((element = list_pop(&held)))
        watch_settle(container_of(element, struct watch, link));
    watch_history_advance(watcher->service);
}

struct watcher *watcher_free(struct watcher *watcher) {
    struct list *next;

    if (!watcher)
        return NULL;
    for (struct list *of = watcher->watches.next; of != &watcher->watches; of = next) {
        next = of->next;
        watch_remove(container_of(of, struct watch, of_watcher));
    }
    watch_progress_cancel(watcher);
    list_remove(&watcher->link);
    free(watcher);
    return NULL;
}

/* ---- all of them ---- */

void watches_init(struct service *service) {
    struct watches *watches = service->watches;

    list_init(&watches->watchers);
    list_init(&watches->early);
    list_init(&watches->behind);
    list_init(&watches->in_gap);
    list_init(&watches->in_grace);
    list_init(&watches->suspended);
    list_init(&watches->deferred);
    list_init(&watches->live);
    list_init(&watches->ended);
    list_init(&watches->progress);
    for (size_t i = 0; i < WATCH_FILTERS; i++)
        watches->indexes[i].seed = service->host->microseconds(service->host);
    watches->newest = service->seen.applied_index;
}

void watches_deinit(struct service *service) {
    struct list *element;

    watches_drain(service);
    while ((element = list_pop(&service->watches->watchers)))
        container_of(element, struct watcher, link)->service = NULL;
    while ((element = list_pop(&service->watches->ended)))
        free(container_of(element, struct watch, link));
    watch_history_deinit(service);
    watch_gap_deinit(service);
    free(service->watches->matches);
    free(service->watches->answer);
}

/* Those for which this node has now come far enough. */
static void settle_early(struct service *service) {
    struct watches *watches = service->watches;
    struct list *element = watches->early.next;

    if (watches->early_revision > watches->newest + 1)
        return;
    watches->early_revision = UINT64_MAX;
    while (element != &watches->early) {
        struct watch *watch = container_of(element, struct watch, link);

        element = element->next;
        if (watch->next.revision <= watches->newest + 1)
            watch_settle(watch);
        else
            lower(&watches->early_revision, watch->next.revision);
    }
}

/* Whether the leader's log has ended before the revision at some time since the watch's request. */
static bool is_in_the_future(const struct service *service, const struct watch *watch,
                             const struct member_view *view) {
    struct member_statistics statistics;

    if (!view->readable || watch->next.revision <= view->last_index + 1)
        return false;
    if (view->state == MEMBER_LEADER)
        return view->serving && member_hears_majority(service->member);
    member_get_statistics(service->member, &statistics);
    return view->leader_last_index > 0 && watch->next.revision > view->leader_last_index + 1 &&
           statistics.leader_heard > watch->requested_at;
}

static void end_early(struct service *service, struct watch *watch) {
    enum error_code code = ERROR_INVALID_ARGUMENT;
    const char *reason = "";
    struct member_view view;
    struct failure failure;

    member_get_view(service->member, &view);
    if (view.leader == 0) {
        code = ERROR_NO_LEADER;
        reason = " and has no leader";
    } else if (!is_in_the_future(service, watch, &view)) {
        code = ERROR_UNAVAILABLE;
        reason = " and may still be catching up";
    }
    failure_set(&failure, code,
                "Cannot watch from revision %llu: member %s is only at revision %llu%s.",
                (unsigned long long)watch->next.revision, service->identity->name,
                (unsigned long long)service->watches->newest, reason);
    watch_end(watch, &failure, code == ERROR_INVALID_ARGUMENT ? 0 : watch->next.revision);
}

static void expire_early(struct service *service, uint64_t now) {
    struct watches *watches = service->watches;
    struct list *element = watches->early.next;

    if (watches->early_expiry > now)
        return;
    watches->early_expiry = UINT64_MAX;
    while (element != &watches->early) {
        struct watch *watch = container_of(element, struct watch, link);

        element = element->next;
        if (watch->expires_at <= now)
            end_early(service, watch);
        else
            lower(&watches->early_expiry, watch->expires_at);
    }
    if (watches->early_expiry < now + EXPIRY_SCAN_MS)
        watches->early_expiry = now + EXPIRY_SCAN_MS;
}

/* Polled, because a member forgets a silent leader without any event. */
static void check_leader(struct service *service, uint64_t now) {
    struct watches *watches = service->watches;
    bool before = watches->no_leader;
    struct list live, *element;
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
    list_init(&live);
    list_move(&live, &watches->live);
    while ((element = list_pop(&live))) {
        struct watch *watch = container_of(element, struct watch, link);

        watch_move_to(watch, WATCH_LIVE);
        if (needs_progress(watch))
            watch_send_progress(watch, watches->newest);
    }
}

/* Live watches that were sent nothing for a while. */
void watches_tick(struct service *service) {
    struct watches *watches = service->watches;
    uint64_t now = service->host->now(service->host);

    if (watches->count > 0 && now >= watches->leader_check_at)
        check_leader(service, now);
    while (!list_empty(&watches->live)) {
        struct watch *watch = container_of(watches->live.next, struct watch, link);

        if (now < watch->sent_at + WATCH_PROGRESS_MS)
            break;
        if (needs_progress(watch)) {
            watch_send_progress(watch, watches->newest);
            continue;
        }
        watch->sent_at = now;
        watch_move_to(watch, WATCH_LIVE);
    }
    expire_early(service, now);
    watches_expire_suspended(service);
    watches_expire_deferred(service);
    watch_grace_tick(service);
    watch_progress_answer(service);
    sweep(watches, SWEEP_RANGES);
}

static size_t count_behind(struct watches *watches) {
    struct list *watchers = &watches->watchers;
    size_t count = 0;

    for (struct list *i = watchers->next; i != watchers; i = i->next) {
        struct watcher *watcher = container_of(i, struct watcher, link);

        for (struct list *j = watcher->held.next; j != &watcher->held; j = j->next)
            count++;
    }
    for (struct list *i = watches->behind.next; i != &watches->behind; i = i->next)
        count++;
    return count;
}

void watches_add_statistics(struct service *service, struct statistics *statistics) {
    struct watches *watches = service->watches;

    statistics_add(statistics, STATISTIC_WATCHES_OPEN, NULL, watches->count);
    statistics_add(statistics, STATISTIC_WATCHES_BEHIND, NULL, count_behind(watches));
    statistics_add(statistics, STATISTIC_WATCHES_BYTES, NULL, watches->bytes);
    statistics_add(statistics, STATISTIC_WATCHES_EVENTS, NULL, watches->events);
}

/* Progress needs no deadline of its own: it is sent at the next check of the leader. */
uint64_t watches_deadline(const struct service *service) {
    const struct watches *watches = service->watches;
    uint64_t deadline = watches->count > 0 ? watches->leader_check_at : UINT64_MAX;

    lower(&deadline, watch_grace_deadline(service));
    if (!list_empty(&watches->early))
        lower(&deadline, watches->early_expiry);
    if (!list_empty(&watches->ended))
        lower(&deadline, service->host->now(service->host) + 1);
    return deadline;
}

/* ---- what the node says ---- */

bool service_wants_changes(const struct service *service, unsigned *ret_parts) {
    *ret_parts = (service->watches->with_values > 0 ? KV_VALUE : 0) |
                 (service->watches->with_previous > 0 ? KV_PREVIOUS_VALUE : 0);
    return service->watches->count > 0;
}

/* What live watches wanted of the batch they have to read from the history. */
static void leave_behind(struct service *service, uint64_t first_index, bool with_grace) {
    struct list live, *element;

    list_init(&live);
    list_move(&live, &service->watches->live);
    while ((element = list_pop(&live))) {
        struct watch *watch = container_of(element, struct watch, link);

        if (watch->next.revision < first_index)
            watch_set_next(watch, (struct kv_position){.revision = first_index});
        if (with_grace)
            watch_grace_begin(watch);
        watch_settle(watch);
    }
}

void watches_applied(struct service *service, const struct service_batch *batch) {
    struct watches *watches = service->watches;
    uint64_t last_index = batch->first_index + batch->count - 1;
    const struct watch_feed feed = {.changes = batch->changes, .end.revision = last_index + 1};

    watches->before_batch = batch->first_index - 1;
    watches->newest = last_index;
    if (watches->count == 0)
        return;
    if (!batch->changes || batch->changes->too_many)
        leave_behind(service, batch->first_index, true);
    else if (batch->changes->count > 0)
        watch_feed_give(service, &feed);
    settle_early(service);
    watch_history_advance(service);
}

/* The new state has the history of the revisions that this node has skipped. */
void watches_state_replaced(struct service *service, uint64_t index) {
    uint64_t first_skipped = service->watches->newest + 1;

    service->watches->newest = index;
    leave_behind(service, first_skipped, false);
    settle_early(service);
    watch_history_advance(service);
}
