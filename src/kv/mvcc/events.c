/*
 * The history lists changes by revision, but the state stores their values by key. So a slice first
 * collects its changes, and then loads the values in key order, which reads each block only once.
 *
 * A slice must know the sizes of its events to decide where it ends. So it loads a few events
 * immediately as samples, and assumes that the following events have the same size. If they turn
 * out much larger, the slice starts again, and loads each event immediately.
 */
#include "kv/mvcc/events.h"

#include <errno.h>
#include <sys/param.h>

#include "base/prefetch.h"
#include "kv/mvcc/deletes.h"
#include "kv/mvcc/item.h"

/* Work is measured in bytes of events. Other steps count as the following numbers of bytes. */
enum {
    CHANGE_WORK = 32, /* the work of examining one change */
    SCAN_WORK = 128,  /* the work of one unit of a state_budget */
    LOOKUP_WORK = 512,
    DEFAULT_SIZE = 1024 * 1024,
    EXPANSION_WORK = 1024 * 1024, /* the limit for one scan of a deleted range */
    /* A slice ends within a revision only if it has done this much work, and has also exceeded its
     * size by half of this value. */
    REVISION_WORK = 2 * 1024 * 1024,
    SMALL_REVISION_WORK = 64 * 1024, /* see kv_event_slice.splits_early */
};

enum { SAMPLE_INTERVAL = 31 }; /* events per sample; a prime, as writes often follow a cycle */
enum { EARLY_END_SHARE = 4 };  /* a slice that ends early has at least 1/4 of its size */
enum { PREFETCHED_EVENTS = 4 };

struct kv_event_key {
    struct bytes key;
    uint32_t index; /* the event's index in the slice */
    unsigned parts; /* the parts that are loaded later, in key order */
};

struct slice {
    struct state *state;
    struct deletes *deletes;
    struct kv_interests interests;
    struct kv_changes *events;
    struct buffer values; /* struct state_value items, which are read together at the end */
    struct buffer keys;   /* struct kv_event_key items */
    size_t sample_interval, loads;
    /* The work of the last sample, and the estimated work of all events that are not loaded yet. */
    size_t sample_work, estimated_work;
    uint64_t sample_id; /* the value id of the last sample in a value file */
    /* a wrong estimate has made the slice end in the wrong place */
    bool misjudged;
    struct kv_position from, next;
    uint64_t floor;    /* the oldest revision that the slice reads */
    uint64_t revision; /* the revision of the last change */
    size_t work;
    /* The slice ends between two revisions once its work reaches `size`, and even within a revision
     * once its work reaches `size_max`. */
    size_t size, size_max;
    bool ended; /* the slice has ended at `next` */
    int result;
};

static size_t work_done(const struct slice *slice) {
    return slice->work + slice->estimated_work + slice->events->bytes;
}

static size_t count_values(const struct slice *slice) {
    return slice->values.size / sizeof(struct state_value);
}

static void end_at(struct slice *slice, const struct kv_change *change, struct bytes key) {
    slice->ended = true;
    slice->next =
        (struct kv_position){change->revision, change->number, kv_changes_copy(slice->events, key)};
}

static bool ends_before(struct bytes end, struct bytes other) {
    return end.size > 0 && key_is_below(end, other);
}

static struct bytes later_key(struct bytes a, struct bytes b) {
    return bytes_compare(a, b) > 0 ? a : b;
}

static struct kv_event_key *index_last_event(struct slice *slice) {
    size_t index = slice->events->count - 1;
    struct kv_event_key key = {slice->events->events[index].change.key, .index = (uint32_t)index};

    buffer_append(&slice->keys, &key, sizeof key);
    return (struct kv_event_key *)slice->keys.data + index;
}

/* ---- single keys ---- */

/* Copies a value into the slice. For a value in a value file, this only reserves space; the value
 * is read later. */
static struct bytes keep_value(struct slice *slice, struct bytes key,
                               const struct state_record *record, uint64_t id) {
    struct state_value value = {.key = key, .id = id, .size = record->value_size};

    if (id == 0)
        return kv_changes_copy(slice->events, (struct bytes){record->value, record->value_size});
    value.to = kv_changes_reserve(slice->events, value.size);
    buffer_append(&slice->values, &value, sizeof value);
    return (struct bytes){value.to, value.size};
}

/* Reads the version of the event's key that `revision` wrote. Also reads its value, unless
 * `ret_value` is NULL. */
static int get_version(struct slice *slice, const struct kv_event *event, uint64_t revision,
                       struct state_record *ret, struct bytes *ret_value) {
    uint64_t at = MAX(revision, slice->floor), id = 0;
    struct bytes key = event->change.key;
    int r = ret_value ? state_locate_at(slice->state, key, at, ret, &id)
                      : state_get_at(slice->state, key, at, true, ret);

    slice->work += LOOKUP_WORK;
    if (r != 0 || ret->modify_revision != revision)
        return r ?: ERROR_NOT_FOUND;
    if (ret_value)
        *ret_value = keep_value(slice, key, ret, id);
    return 0;
}

static int load_parts(struct slice *slice, struct kv_event *event, unsigned parts) {
    const struct kv_change *change = &event->change;
    struct state_record record;
    int r;

    event->missing &= ~parts;
    if (parts & KV_VALUE) {
        r = get_version(slice, event, change->revision, &record, &event->value);
        if (r != 0)
            return r < 0 ? r : -EIO;
    }
    if (!(parts & (KV_PREVIOUS_LEASE | KV_PREVIOUS_VALUE)))
        return 0;
    r = get_version(slice, event, change->previous_revision, &record,
                    parts & KV_PREVIOUS_VALUE ? &event->previous : NULL);
    if (r < 0)
        return r;
    event->previous_lost = r > 0;
    event->previous_lease = event->previous_lost ? 0 : record.lease;
    return 0;
}

/* Ends the slice early if the sample `id` is in another value file than the previous sample. A
 * value file holds the values of successive revisions, in key order. If two slices read from the
 * same file, each would read most of its pages, in many small pieces. So a slice prefers to end
 * where the file does. */
static void note_value_file(struct slice *slice, uint64_t id) {
    if (slice->sample_id != 0 && work_done(slice) >= slice->size / EARLY_END_SHARE &&
        !state_values_share_file(slice->state, slice->sample_id, id))
        slice->size = 0;
    slice->sample_id = id;
}

static int load_sample(struct slice *slice, struct kv_event *event, unsigned parts) {
    size_t before = work_done(slice), earlier = count_values(slice);
    int r = load_parts(slice, event, parts);

    slice->sample_work = work_done(slice) - before;
    if ((parts & KV_VALUE) && count_values(slice) > earlier)
        note_value_file(slice, ((const struct state_value *)slice->values.data)[earlier].id);
    return r;
}

static int add_key(struct slice *slice, const struct kv_change *change) {
    size_t index = kv_interests_find(slice->interests, change->key);
    const struct kv_interest *interest;
    struct kv_event_key *key;
    struct kv_event *event;
    unsigned parts;

    if (index == slice->interests.count)
        return 0;
    interest = &slice->interests.items[index];
    if (change->revision < interest->from_revision ||
        bytes_compare(change->key, interest->first) < 0)
        return 0;
    event = kv_changes_add(slice->events, change);
    key = index_last_event(slice);
    parts = interest->parts & event->missing;
    if (parts == 0)
        return 0;
    if (slice->loads++ % slice->sample_interval == 0)
        return load_sample(slice, event, parts);
    key->parts = parts;
    slice->estimated_work += slice->sample_work;
    return 0;
}

/* ---- ranges ---- */

struct expansion {
    struct slice *slice;
    const struct kv_change *range;
    bool with_values;
};

static bool add_deleted(void *data, const uint8_t *key, size_t key_size,
                        const struct state_record *record) {
    const struct expansion *expansion = data;
    struct slice *slice = expansion->slice;
    struct kv_change change =
        kv_change_of_delete(expansion->range->revision, (struct bytes){key, key_size}, record);
    struct kv_event *event;

    if (deletes_find(slice->deletes, change.key, record->modify_revision, change.revision))
        return true;
    if (work_done(slice) >= slice->size_max) {
        end_at(slice, expansion->range, change.key);
        return false;
    }
    change.number = expansion->range->number;
    event = kv_changes_add(slice->events, &change);
    event->in_range = true;
    index_last_event(slice);
    kv_event_set_previous(slice->events, event, record, expansion->with_values);
    return true;
}

/* Adds the keys that are in both the range and the interest, starting at `from`. */
static int expand(struct slice *slice, const struct kv_change *range,
                  const struct kv_interest *interest, struct bytes from) {
    struct expansion expansion = {slice, range, interest->parts & KV_PREVIOUS_VALUE};
    struct state_budget budget = {.work = EXPANSION_WORK / SCAN_WORK};
    const struct state_scan scan = {
        .from = from,
        .before = ends_before(interest->end, range->range_end) ? interest->end : range->range_end,
        .revision = range->revision - 1,
        .headers_only = !expansion.with_values,
        .budget = &budget,
    };
    int r = state_scan(slice->state, &scan, add_deleted, &expansion);

    slice->work += LOOKUP_WORK + EXPANSION_WORK - budget.work * SCAN_WORK;
    if (r == 0 && !slice->ended && budget.exhausted)
        end_at(slice, range, buffer_bytes(&budget.resume));
    buffer_deinit(&budget.resume);
    return r;
}

static int add_range(struct slice *slice, const struct kv_change *range) {
    bool resumes = range->revision == slice->from.revision && range->number == slice->from.number;
    struct bytes from = resumes ? later_key(range->key, slice->from.key) : range->key;
    size_t index = kv_interests_find(slice->interests, from);
    int r = 0;

    for (; r == 0 && !slice->ended && index < slice->interests.count; index++) {
        const struct kv_interest *interest = &slice->interests.items[index];

        from = later_key(from, interest->first);
        if (!key_is_below(from, range->range_end))
            break;
        slice->work += CHANGE_WORK;
        if (range->revision < interest->from_revision)
            continue;
        if (work_done(slice) >= slice->size_max)
            end_at(slice, range, from);
        else
            r = expand(slice, range, interest, from);
    }
    return r;
}

/* ---- key order ---- */

static int compare_keys(const void *left, const void *right) {
    const struct kv_event_key *a = left, *b = right;

    return bytes_compare(a->key, b->key) ?: order_of(a->index, b->index);
}

static const struct kv_event_key *sort_keys(struct slice *slice) {
    void *sorted = arena_take(&slice->events->memory, slice->keys.size);

    memcpy(sorted, slice->keys.data, slice->keys.size);
    qsort(sorted, slice->events->count, sizeof(struct kv_event_key), compare_keys);
    return sorted;
}

static int load_in_key_order(struct slice *slice, const struct kv_event_key *keys) {
    /* Start again if the slice has ended within a revision on the basis of an estimate. Only a
     * revision that really is large may be split. */
    slice->misjudged = slice->estimated_work > 0 && slice->next.revision == slice->revision;
    for (size_t i = 0; i < slice->events->count && !slice->misjudged; i++) {
        const struct kv_event_key *later =
            &keys[MIN(i + PREFETCHED_EVENTS, slice->events->count - 1)];
        int r;

        prefetch_bytes(&slice->events->events[later->index], sizeof(struct kv_event));
        prefetch_bytes(later->key.data, later->key.size);
        r = load_parts(slice, &slice->events->events[keys[i].index], keys[i].parts);
        if (r != 0)
            return r;
        slice->misjudged = keys[i].parts != 0 && slice->events->bytes > slice->size_max;
    }
    if (slice->misjudged)
        return 0;
    return state_read_values(slice->state, (struct state_value *)slice->values.data,
                             count_values(slice));
}

static size_t count_keys_below(const struct kv_event_slice *slice, struct bytes key) {
    size_t low = 0, high = slice->events.count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (bytes_compare(slice->by_key[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t kv_select_events(const struct kv_event_slice *slice, struct bytes first, struct bytes end,
                        uint64_t *selected) {
    size_t high = end.size > 0 ? count_keys_below(slice, end) : slice->events.count, count = 0;

    for (size_t i = count_keys_below(slice, first); i < high; i++, count++)
        selected[slice->by_key[i].index / 64] |= UINT64_C(1) << slice->by_key[i].index % 64;
    return count;
}

/* ---- slices ---- */

static int add_change(struct slice *slice, const struct kv_change *change) {
    if (change->revision < slice->from.revision ||
        (change->revision == slice->from.revision && change->number < slice->from.number))
        return 0;
    if (work_done(slice) >= (change->revision == slice->revision ? slice->size_max : slice->size)) {
        end_at(slice, change, (struct bytes){0});
        return 0;
    }
    slice->revision = change->revision;
    slice->work += CHANGE_WORK + change->key.size / 8;
    if (change->is_record)
        return 0;
    return change->is_range ? add_range(slice, change) : add_key(slice, change);
}

static bool add_piece(void *data, struct change_place, const uint8_t *changes, size_t size) {
    struct slice *slice = data;
    struct bytes rest = {changes, size};
    struct kv_change change;

    while (rest.size > 0) {
        slice->result = kv_next_change(&rest, &change) ? add_change(slice, &change) : -EIO;
        if (slice->result != 0 || slice->ended)
            return false;
    }
    return true;
}

/* Returns KV_AGAIN if the samples led to a wrong estimate of the slice's size. */
static int read_slice(struct state *state, struct kv_position from,
                      const struct kv_interest *interests, size_t count, size_t sample_interval,
                      struct kv_event_slice *result) {
    struct slice slice = {
        .state = state,
        .interests = kv_interests_combine(interests, count, &result->events.memory),
        .size = result->size ?: DEFAULT_SIZE,
        .events = &result->events,
        .sample_interval = sample_interval,
        .from = from,
        .floor = MIN(state_floor(state), from.revision - 1),
    };
    uint64_t term;
    int r;

    slice.size_max = MAX(REVISION_WORK, slice.size + REVISION_WORK / 2);
    if (result->splits_early)
        slice.size_max = slice.size + SMALL_REVISION_WORK;
    result->interests = slice.interests;
    state_applied(state, &result->applied, &term);
    r = deletes_get(state, &slice.deletes);
    if (r != 0)
        return r;
    if (from.revision <= state_floor(state) && !result->with_pinned)
        r = ERROR_COMPACTED;
    else
        r = state_walk_changes(state, (struct change_place){from.revision, from.number}, add_piece,
                               &slice);
    if (!slice.ended)
        slice.next.revision = (r == ERROR_COMPACTED ? state_floor(state) : result->applied) + 1;
    result->next = slice.next;
    result->work = work_done(&slice);
    if (r == 0)
        r = slice.result;
    if (r == 0 && result->events.count > 0) {
        result->by_key = sort_keys(&slice);
        r = load_in_key_order(&slice, result->by_key);
    }
    buffer_deinit(&slice.values);
    buffer_deinit(&slice.keys);
    return slice.misjudged ? KV_AGAIN : r;
}

int kv_read_events(struct state *state, struct kv_position from,
                   const struct kv_interest *interests, size_t count,
                   struct kv_event_slice *result) {
    int r = read_slice(state, from, interests, count, SAMPLE_INTERVAL, result);

    if (r == KV_AGAIN) {
        kv_changes_deinit(&result->events);
        r = read_slice(state, from, interests, count, 1, result);
    }
    return r;
}
