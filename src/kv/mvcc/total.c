#include "kv/mvcc/total.h"

#include <errno.h>
#include <sys/param.h>

#include "kv/mvcc/deletes.h"
#include "kv/mvcc/events.h"

/* Reading this many bytes of events takes about as long as scanning one key. */
enum { EVENT_BYTES_PER_WORK = 64 };

static int keys_added_by(const struct kv_change *change) {
    if (change->deleted)
        return -1;
    return change->previous_revision == 0 && !change->replaces_deleted;
}

/* Stops updating the total from events, so that the caller counts the keys with a scan. */
static void give_up(const struct kv_slice *slice, struct kv_total *total) {
    *total = (struct kv_total){0, slice->revision, kv_generation(slice->state)};
}

static int start(const struct kv_slice *slice, struct kv_total_update *update) {
    struct kv_total *total = &update->total;
    struct deletes *deletes;
    int r = deletes_get(slice->state, &deletes);

    if (r != 0)
        return r;
    /* Keep no total for an earlier revision, or while a range delete is unfinished. Such a delete
     * may hide keys before it has reported them as events. */
    if (!slice->latest || deletes->count > 0)
        *total = (struct kv_total){0};
    else if (total->revision == 0 || total->generation != kv_generation(slice->state) ||
             total->revision > slice->revision ||
             slice->revision - total->revision >= total->count / 2)
        give_up(slice, total);
    update->work_left = total->count / 2;
    update->has_started = true;
    return 0;
}

/* Updates the total with the events of the next revisions, as far as `work` allows. Each revision
 * is applied completely or not at all. */
static int replay(struct kv_slice *slice, const struct kv_range *range, uint64_t work,
                  struct kv_total *total) {
    struct kv_event_slice found = {.size = work * EVENT_BYTES_PER_WORK, .splits_early = true};
    const struct kv_position from = {.revision = total->revision + 1};
    _cleanup_free_ uint8_t *memory = NULL;
    const struct kv_interest keys = {range_first(range), .end = range_end(range, &memory)};
    int r = kv_read_events(slice->state, from, &keys, 1, &found);

    if (r == 0 && found.next.revision > from.revision) {
        total->revision = MIN(found.next.revision - 1, slice->revision);
        for (size_t i = 0; i < found.events.count; i++)
            if (found.events.events[i].change.revision <= total->revision)
                total->count += keys_added_by(&found.events.events[i].change);
    } else {
        give_up(slice, total);
    }
    /* Leave the caller some of the work budget, so that it can make progress. */
    kv_slice_spend(slice, MIN(found.work / EVENT_BYTES_PER_WORK, slice->work - 1));
    kv_changes_deinit(&found.events);
    return r == ERROR_COMPACTED || r == -ENODATA ? 0 : r;
}

int kv_update_total(struct kv_slice *slice, const struct kv_range *range,
                    struct kv_total_update *update) {
    struct kv_total *total = &update->total;
    int r = update->has_started ? 0 : start(slice, update);
    uint64_t work = MIN(update->work_left, slice->work);

    if (r != 0 || total->revision == 0 || total->revision == slice->revision)
        return r;
    update->work_left -= work;
    r = replay(slice, range, work, total);
    if (r != 0 || total->revision == slice->revision)
        return r;
    if (update->work_left > 0)
        return KV_AGAIN;
    give_up(slice, total);
    return 0;
}
