/* Keeps the slices of the history that were read last. A watch that is behind gets its events from
 * any slice that covers all its keys. So the node need not read the history again when a watch
 * starts a little later than others, or when its connection was full for a moment.
 *
 * No watch holds a slice. When the slices take too much memory, the oldest is dropped, and the
 * watches that still needed it read the history again. Dropping the least recently used slice would
 * be worse, because slower watches often need that one next.
 *
 * A slice's values are loaded in key order, and its events are indexed by key. Each watch uses that
 * index to find its own events, whenever its connection can take them. */
#include <sys/param.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

enum {
    SLICES_BYTES_MAX = 20 * 1024 * 1024, /* room for two large slices */
    UNUSED_MS = 1000,                    /* a slice that is unused for this long is dropped */

    /* Limits of one turn of the loop. */
    TURN_WORK = 16 * 1024 * 1024, /* see watch_feed_give_slice() */
    WATCH_WORK = 16,              /* for each watch that is examined */
    /* After this many range comparisons, a slice serves only the watches already assigned to it. */
    TURN_COMPARISONS = 64 * 1024,
};

struct turn {
    struct service *service;
    size_t work, comparisons_left;
};

/* ---- keeping slices ---- */

void watch_slice_free(struct watch_slice *slice) {
    kv_changes_deinit(&slice->content.events);
    arena_deinit(&slice->keys);
    free(slice);
}

static size_t size_of(const struct watch_slice *slice) {
    const struct kv_changes *events = &slice->content.events;

    return arena_allocated(&slice->keys) + arena_allocated(&events->memory) +
           events->capacity * sizeof *events->events;
}

static void drop(struct watch_slices *slices, size_t index) {
    slices->bytes -= size_of(slices->items[index]);
    watch_slice_free(slices->items[index]);
    for (slices->count--; index < slices->count; index++)
        slices->items[index] = slices->items[index + 1];
}

static size_t least_recently_used(const struct watch_slices *slices) {
    size_t found = 0;

    for (size_t i = 1; i < slices->count; i++)
        if (slices->items[i]->used_at < slices->items[found]->used_at)
            found = i;
    return found;
}

void watch_slices_add(struct service *service, struct watch_slice *slice) {
    struct watch_slices *slices = &service->watches->slices;

    slices->bytes += size_of(slice);
    while (slices->count == WATCH_SLICES_MAX ||
           (slices->count > 0 && slices->bytes > SLICES_BYTES_MAX))
        drop(slices, 0);
    slice->used_at = service->host->now(service->host);
    slices->items[slices->count++] = slice;
    slices->may_serve = true;
}

uint64_t watch_slices_deadline(const struct watch_slices *slices) {
    if (slices->count == 0)
        return UINT64_MAX;
    return slices->items[least_recently_used(slices)]->used_at + UNUSED_MS;
}

void watch_slices_expire(struct watch_slices *slices, uint64_t now) {
    while (slices->count > 0 && watch_slices_deadline(slices) <= now)
        drop(slices, least_recently_used(slices));
}

/* ---- delivering them ---- */

static bool has_events_of(struct turn *turn, const struct watch_slice *slice,
                          const struct watch *watch) {
    if (watch_is_compacted(watch))
        return false;
    for (size_t i = 0; i < watch->range_count; i++) {
        const struct kv_interest wanted = watch_interest(watch, i);

        if (!kv_interests_include(slice->content.interests, &wanted, &turn->comparisons_left))
            return false;
    }
    return true;
}

static bool can_continue_in(struct turn *turn, const struct watch_slice *slice,
                            const struct watch *watch) {
    return !kv_is_before(watch->next, slice->from) &&
           kv_is_before(watch->next, slice->content.next) &&
           (watch->slice == slice->number || has_events_of(turn, slice, watch));
}

static void serve_slice(struct turn *turn, struct watch_slice *slice) {
    struct service *service = turn->service;
    struct watches *watches = service->watches;
    struct list served;

    list_init(&served);
    LIST_EACH (struct watch, watch, &watches->behind, link) {
        turn->work += WATCH_WORK;
        if (!can_continue_in(turn, slice, watch))
            continue;
        watch->slice = slice->number;
        watch->read_to = MAX(watch->read_to, slice->content.next.revision);
        watch_confirm(watch);
        if (watch_takes_more(watch))
            turn->work += watch_feed_give_slice(watch, slice);
        list_remove(&watch->link);
        list_append(&served, &watch->link);
        if (turn->work >= TURN_WORK)
            break;
    }
    if (list_empty(&served))
        return;
    slice->used_at = service->host->now(service->host);
    watches->slices.may_serve = true;
    LIST_DRAIN (struct watch, watch, &served, link)
        watch_settle(watch);
}

void watch_slices_serve(struct service *service) {
    struct watch_slices *slices = &service->watches->slices;
    struct turn turn = {.service = service, .comparisons_left = TURN_COMPARISONS};

    while (slices->may_serve && turn.work < TURN_WORK) {
        slices->may_serve = false;
        for (size_t i = 0; i < slices->count && turn.work < TURN_WORK; i++)
            serve_slice(&turn, slices->items[i]);
    }
}
