#include "kv/mvcc/compacted_deletes.h"

#include <sys/param.h>

#include "kv/mvcc/history.h"
#include "proto/bytes.h"
#include "proto/copy.h"

enum {
    RANGES_MAX = 64,
    BOUND_MAX = 96, /* bytes; a range with a longer bound is widened */
    /* Limits one call to some tens of milliseconds. A call still always completes its revision. */
    WORK_MAX = 256 * 1024,
    DELETE_WORK = 8, /* the work of one delete; a put counts as 1 */
};

struct bound {
    size_t size;
    uint8_t data[BOUND_MAX];
};

/* A range of deleted keys, as in the message DeletedRange. */
struct deleted {
    struct bound first, end;
    uint64_t revision;
    bool one_key;
};

struct summary {
    uint64_t after, through;
    struct deleted ranges[RANGES_MAX + 1];
    size_t count;
    uint64_t work, revision; /* the work so far, and the last change's revision */
};

static struct bytes bytes_of_bound(const struct bound *bound) {
    return (struct bytes){bound->data, bound->size};
}

static struct bound round_down(struct bytes key) {
    struct bound bound = {.size = MIN(key.size, BOUND_MAX)};

    if (bound.size > 0)
        memcpy(bound.data, key.data, bound.size);
    return bound;
}

static struct bound round_up(struct bytes key) {
    const struct kv_range shortened = {.prefix = {key.data, BOUND_MAX}};
    _cleanup_free_ uint8_t *memory = NULL;

    return round_down(key.size > BOUND_MAX ? range_end(&shortened, &memory) : key);
}

static struct deleted range_of_change(const struct kv_change *change) {
    struct deleted range = {.first = round_down(change->key), .revision = change->revision};
    _cleanup_free_ uint8_t *memory = NULL;

    if (change->is_range) {
        range.end = round_up(change->range_end);
    } else if (change->key.size < BOUND_MAX) {
        range.end = range.first;
        range.end.data[range.end.size++] = 0;
        range.one_key = true;
    } else {
        range.end = round_down(
            range_end(&(struct kv_range){.prefix = bytes_of_bound(&range.first)}, &memory));
    }
    return range;
}

/* ---- the list of ranges ---- */

static void absorb(struct deleted *range, const struct deleted *other) {
    int order = bytes_compare(bytes_of_bound(&other->first), bytes_of_bound(&range->first));

    if (order < 0)
        range->first = other->first;
    if (range->end.size > 0 &&
        key_is_below(bytes_of_bound(&range->end), bytes_of_bound(&other->end)))
        range->end = other->end;
    range->revision = MAX(range->revision, other->revision);
    range->one_key &= other->one_key && order == 0;
}

/* Merges the ranges at the indexes [from, to) into `range`, which takes their place. */
static void replace(struct summary *summary, size_t from, size_t to, struct deleted range) {
    for (size_t i = from; i < to; i++)
        absorb(&range, &summary->ranges[i]);
    if (to != from + 1)
        memmove(&summary->ranges[from + 1], &summary->ranges[to],
                (summary->count - to) * sizeof range);
    summary->ranges[from] = range;
    summary->count = summary->count + 1 - (to - from);
}

static size_t common_prefix(const struct bound *a, const struct bound *b) {
    size_t size = 0;

    while (size < MIN(a->size, b->size) && a->data[size] == b->data[size])
        size++;
    return size;
}

/* Joins the two neighboring ranges with the longest common prefix. Most watches are on prefixes, so
 * this affects the fewest watches. */
static void join_nearest(struct summary *summary) {
    size_t best = 0, longest = 0;

    for (size_t i = 0; i + 1 < summary->count; i++) {
        size_t size = common_prefix(&summary->ranges[i].first, &summary->ranges[i + 1].end);

        if (size > longest) {
            best = i;
            longest = size;
        }
    }
    replace(summary, best, best + 2, summary->ranges[best]);
}

static void add_range(struct summary *summary, struct deleted range) {
    struct bytes first = bytes_of_bound(&range.first), end = bytes_of_bound(&range.end);
    size_t from = 0, to;

    while (from < summary->count &&
           !key_is_below(first, bytes_of_bound(&summary->ranges[from].end)))
        from++;
    to = from;
    while (to < summary->count && key_is_below(bytes_of_bound(&summary->ranges[to].first), end))
        to++;
    replace(summary, from, to, range);
    if (summary->count > RANGES_MAX)
        join_nearest(summary);
}

/* ---- summarizing ---- */

static void start_over(struct summary *summary, uint64_t after) {
    summary->after = after;
    summary->count = 0;
}

static bool add_change(void *data, const struct kv_change *change) {
    struct summary *summary = data;

    if (change->revision > summary->through)
        return false;
    if (summary->work >= WORK_MAX && change->revision > summary->revision) {
        summary->through = summary->revision;
        return false;
    }
    summary->revision = change->revision;
    summary->work += change->deleted ? DELETE_WORK : 1;
    /* Restart the summary at a change without a time. It may belong to a range delete that reports
     * its keys late. */
    if (change->time == 0)
        start_over(summary, change->revision);
    else if (change->deleted)
        add_range(summary, range_of_change(change));
    return true;
}

static void load(struct summary *summary, const Raftkv__V1__CompactedDeletes *deletes) {
    summary->after = deletes->after;
    for (size_t i = 0; i < deletes->n_ranges; i++) {
        const Raftkv__V1__DeletedRange *range = deletes->ranges[i];

        add_range(summary, (struct deleted){round_down(bytes_in(range->first)),
                                            round_up(bytes_in(range->end)), range->revision,
                                            range->one_key});
    }
}

static Raftkv__V1__CompactedDeletes *to_message(const struct summary *summary) {
    Raftkv__V1__CompactedDeletes deletes = RAFTKV__V1__COMPACTED_DELETES__INIT;
    Raftkv__V1__DeletedRange ranges[RANGES_MAX], *pointers[RANGES_MAX];

    for (size_t i = 0; i < summary->count; i++) {
        const struct deleted *range = &summary->ranges[i];

        pointers[i] = &ranges[i];
        raftkv__v1__deleted_range__init(&ranges[i]);
        ranges[i].first = bytes_field(range->first.data, range->first.size);
        ranges[i].end = bytes_field(range->end.data, range->end.size);
        ranges[i].revision = range->revision;
        ranges[i].one_key = range->one_key;
    }
    deletes.after = summary->after;
    deletes.through = summary->through;
    deletes.ranges = pointers;
    deletes.n_ranges = summary->count;
    return message_copy(&deletes.base);
}

const Raftkv__V1__CompactedDeletes *kv_compacted_deletes(const struct state *state,
                                                         const Raftkv__V1__StoredHistory *stored) {
    return stored && stored->deletes && stored->deletes->through == state_floor(state)
               ? stored->deletes
               : NULL;
}

Raftkv__V1__CompactedDeletes *kv_summarize_deletes(struct state *state, uint64_t *floor) {
    _cleanup_(kv_stored_history_free) Raftkv__V1__StoredHistory *stored = NULL;
    struct summary summary = {.after = state_floor(state), .through = *floor};
    int r = kv_read_stored_history(state, &stored);
    const Raftkv__V1__CompactedDeletes *earlier = kv_compacted_deletes(state, stored);

    if (earlier)
        load(&summary, earlier);
    if (r != 0 || kv_walk_changes(state, state_floor(state), add_change, &summary) != 0)
        start_over(&summary, summary.through);
    *floor = summary.through;
    return to_message(&summary);
}

void kv_compacted_deletes_free(Raftkv__V1__CompactedDeletes **deletes) {
    raftkv__v1__compacted_deletes__free_unpacked(TAKE(*deletes), NULL);
}
