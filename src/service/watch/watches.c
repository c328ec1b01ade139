/* One watch: its responses, its phases (watches.h), and its end. */
#include <search.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/core/response.h"
#include "service/watch/watches.h"

/* ---- responses ---- */

void watch_send(struct watch *watch, Raftkv__V1__WatchResponse *watched) {
    struct service *service = watch->watcher->service;

    service->watches->events += watched->n_events;
    watch->sent = watched->revision;
    watch->more = watched->more;
    watched->no_leader = watch->no_leader = service->watches->no_leader;
    watch->sent_at = service->host->now(service->host);
    if (watch->watcher->options.client)
        load_count_events(service, watch->watcher->options.client, &watch->watcher->options.asker,
                          watched, watch->sent_at);
    watch->watcher->options.send(watch->watcher->options.data,
                                 RESPONSE_OF(WATCH, watch, watched, .id = watch->id));
    if (watch->phase != WATCH_LIVE)
        return;
    list_remove(&watch->link);
    list_append(&service->watches->live, &watch->link);
}

void watcher_send_error(struct watcher *watcher, uint64_t id, const struct failure *failure,
                        uint64_t resume_revision) {
    Raftkv__V1__Error error = response_error(watcher->service, failure);

    error.resume_revision = resume_revision;
    watcher->options.send(watcher->options.data, RESPONSE_OF_ERROR(&error, .id = id));
}

void watch_send_progress(struct watch *watch, uint64_t revision) {
    Raftkv__V1__WatchResponse response = RAFTKV__V1__WATCH_RESPONSE__INIT;

    response.revision = revision;
    watch_send(watch, &response);
}

void watch_confirm(struct watch *watch) {
    if (!watch->begun)
        watch_send_progress(watch, watch->next.revision - 1);
    watch->begun = true;
}

bool watch_takes_more(const struct watch *watch) {
    return watch->watcher->options.takes(watch->watcher->options.data);
}

bool watch_needs_progress(const struct watch *watch) {
    const struct watches *watches = watch->watcher->service->watches;
    bool leader_changed = watch->no_leader != watches->no_leader;

    return (watch->sent < watches->newest || leader_changed) && watch_takes_more(watch);
}

/* ---- interests ---- */

struct kv_interest watch_interest(const struct watch *watch, size_t range) {
    return (struct kv_interest){
        .first = watch->ranges[range].range.first,
        .end = watch->ranges[range].range.end,
        .parts = watch->parts,
        .from_revision = watch->next.revision,
    };
}

struct bytes watch_copy_key(struct bytes key, struct arena *memory) {
    key.data = key.size ? memcpy(arena_take(memory, key.size), key.data, key.size) : NULL;
    return key;
}

struct kv_interest watch_copy_interest(const struct watch *watch, size_t range,
                                       struct arena *memory) {
    struct kv_interest interest = watch_interest(watch, range);

    interest.first = watch_copy_key(interest.first, memory);
    interest.end = watch_copy_key(interest.end, memory);
    return interest;
}

/* ---- phases ---- */

#define TO(phase) (1u << WATCH_##phase)

enum {
    /* The phases that watch_settle() chooses from. */
    SETTLED = TO(LIVE) | TO(BEHIND) | TO(HELD),
    /* The node may lose the current roles or its state at any time, and any watch may end. */
    INTERRUPTED = TO(SUSPENDED) | TO(DEFERRED) | TO(ENDED),
};

static const unsigned transitions[] = {
    [WATCH_NEW] = TO(EARLY) | SETTLED | INTERRUPTED,
    [WATCH_EARLY] = SETTLED | INTERRUPTED,
    [WATCH_LIVE] = SETTLED | INTERRUPTED,
    /* A watch enters WATCH_IN_GAP only from here, because only a read of the history detects the
     * compaction. */
    [WATCH_BEHIND] = TO(IN_GAP) | SETTLED | INTERRUPTED,
    [WATCH_HELD] = SETTLED | INTERRUPTED,
    [WATCH_IN_GAP] = SETTLED | INTERRUPTED,
    [WATCH_SUSPENDED] = TO(EARLY) | SETTLED | INTERRUPTED,
    /* A deferred watch never resumes: its client must start a new one. */
    [WATCH_DEFERRED] = TO(ENDED),
    [WATCH_ENDED] = 0,
};

void watch_move_to(struct watch *watch, enum watch_phase phase) {
    struct watches *watches = watch->watcher->service->watches;
    struct list *lists[] = {
        [WATCH_EARLY] = &watches->early,   [WATCH_LIVE] = &watches->live,
        [WATCH_BEHIND] = &watches->behind, [WATCH_HELD] = &watch->watcher->held,
        [WATCH_ENDED] = &watches->ended,   [WATCH_SUSPENDED] = &watches->suspended,
        [WATCH_IN_GAP] = &watches->in_gap, [WATCH_DEFERRED] = &watches->deferred,
    };

    check(transitions[watch->phase] & 1u << phase);
    if (phase == WATCH_EARLY) {
        watches->early_revision = MIN(watches->early_revision, watch->next.revision);
        watches->early_expiry = MIN(watches->early_expiry, watch->expires_at);
    }
    if (phase == WATCH_BEHIND)
        watches->slices.may_serve = watch->watcher->service->features_need_flush = true;
    list_remove(&watch->link);
    if (phase == WATCH_LIVE || phase == WATCH_ENDED)
        kv_pin_release(&watch->grace);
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
        watch_move_to(watch, watch_takes_more(watch) ? WATCH_BEHIND : WATCH_HELD);
        return;
    }
    watch_move_to(watch, WATCH_LIVE);
    if (!watch->begun || watch_needs_progress(watch)) {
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

/* ---- adding and ending watches ---- */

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

void watches_sweep(struct watches *watches, size_t ranges) {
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

    watches_sweep(watches, watch->range_count); /* so that ended watches cannot pile up */
    for (size_t i = 0; i < watch->range_count; i++)
        watch_index_add(index_of(watches, watch), &watch->ranges[i].range);
    if (!tsearch(watch, &watcher->by_id, compare_ids))
        abort(); /* no memory */
    list_init(&watch->link);
    list_append(&watcher->watches, &watch->of_watcher);
    watcher->count++;
    if (watcher->options.client)
        watcher->options.client->watches++;
    if (watches->count++ == 0)
        watch_grace_follow(watcher->service);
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
    if (--watches->count == 0) { /* without watches, the leader is no longer checked */
        watches->no_leader = false;
        watches->no_leader_at = 0;
        watch_grace_follow(watcher->service);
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

uint64_t watch_resume_revision(const struct watch *watch) {
    uint64_t newest = watch->watcher->service->watches->newest;

    return watch->phase == WATCH_LIVE && watch->next.revision <= newest ? newest + 1
                                                                        : watch->next.revision;
}
