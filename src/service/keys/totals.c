#include "service/keys/totals.h"

#include <sys/param.h>

enum {
    TOTALS_MAX = 64,
    /* A total is reused for a list that starts at most this many pages later. One that starts
     * further on is probably not the next page, and may be much shorter. */
    GAP_PAGES_MAX = 2 * MEMBERS_MAX,
    KEYS_PER_EVENT = 2, /* reading one event costs as much as counting this many keys */
};

struct total {
    struct counted_range range;
    uint64_t revision; /* the revision at which the range was counted */
    struct kv_total total;
    /* The most keys that may be subtracted to derive the total of a narrower range; if 0, the total
     * is only used for the same range. */
    uint64_t gap_keys_max;
};

struct total_ring {
    struct total entries[TOTALS_MAX];
    size_t added;
};

/* The two rings are separate so that the pages of a long list do not displace the ranges that
 * clients poll. */
struct totals {
    struct total_ring ranges; /* totals of lists at the latest revision */
    struct total_ring rests;  /* totals of the keys that follow a page */
};

/* ---- ranges ---- */

static int compare_buffers(const struct buffer *a, const struct buffer *b) {
    return bytes_compare(buffer_bytes(a), buffer_bytes(b));
}

static bool is_same_range(const struct counted_range *a, const struct counted_range *b) {
    return compare_buffers(&a->first, &b->first) == 0 && compare_buffers(&a->end, &b->end) == 0;
}

/* Whether `part` is the tail of `whole`, in the direction of the list. */
static bool ends_with(const struct counted_range *whole, const struct counted_range *part,
                      bool reverse) {
    if (reverse)
        return compare_buffers(&whole->first, &part->first) == 0 && part->end.size > 0 &&
               key_is_below(buffer_bytes(&part->end), buffer_bytes(&whole->end));
    return compare_buffers(&whole->end, &part->end) == 0 &&
           compare_buffers(&whole->first, &part->first) < 0;
}

/* Shrinks the range to the keys that follow `key` in the direction of the list. */
static void skip_through(struct counted_range *range, struct bytes key, bool reverse) {
    if (reverse && key_is_below(key, buffer_bytes(&range->end)))
        buffer_set(&range->end, key);
    if (!reverse && bytes_compare(key, buffer_bytes(&range->first)) >= 0) {
        buffer_set(&range->first, key);
        buffer_append(&range->first, "", 1);
    }
}

static struct kv_range keys_between(const struct buffer *first, const struct buffer *end) {
    return (struct kv_range){.from = buffer_bytes(first), .to = buffer_bytes(end)};
}

static void counted_range_copy(struct counted_range *to, const struct counted_range *from) {
    buffer_set(&to->first, buffer_bytes(&from->first));
    buffer_set(&to->end, buffer_bytes(&from->end));
}

static void counted_range_deinit(struct counted_range *range) {
    buffer_deinit(&range->first);
    buffer_deinit(&range->end);
}

/* ---- remembering ---- */

struct totals *totals_new(void) {
    return xcalloc(1, sizeof(struct totals));
}

struct totals *totals_free(struct totals *totals) {
    for (size_t i = 0; totals && i < TOTALS_MAX; i++) {
        counted_range_deinit(&totals->ranges.entries[i].range);
        counted_range_deinit(&totals->rests.entries[i].range);
    }
    free(totals);
    return NULL;
}

static struct total *new_entry(struct total_ring *ring) {
    return &ring->entries[ring->added++ % TOTALS_MAX];
}

static struct total *entry_for(struct total_ring *ring, const struct counted_range *range) {
    for (size_t i = 0; i < MIN(ring->added, TOTALS_MAX); i++)
        if (is_same_range(&ring->entries[i].range, range))
            return &ring->entries[i];
    return new_entry(ring);
}

static void set_entry(struct total *entry, const struct total_derivation *derivation,
                      const struct kv_list *page) {
    counted_range_copy(&entry->range, &derivation->own);
    entry->revision = page->revision;
    entry->total = derivation->update.total;
    entry->total.count = page->total;
}

void totals_remember(struct totals *totals, const struct total_derivation *derivation,
                     const struct kv_list_options *options, const struct kv_list *page) {
    struct total *rest;

    /* Do not remember the total of a last page, unless it was derived by scanning a gap. A client
     * may poll the end of a range, and must not cause that scan each time. */
    if (!derivation->is_wanted || (!page->more && !derivation->has_gap))
        return;
    if (derivation->is_latest)
        set_entry(entry_for(&totals->ranges, &derivation->own), derivation, page);
    rest = new_entry(&totals->rests);
    set_entry(rest, derivation, page);
    rest->gap_keys_max = GAP_PAGES_MAX * MAX(options->limit, page->passed);
    if (!page->more)
        return;
    skip_through(&rest->range, buffer_bytes(&page->last), options->reverse);
    rest->total.count -= page->passed;
}

/* ---- finding ---- */

/* Whether deriving a total from `a` is cheaper than from `b`. The work consists of the keys in the
 * gap and the events since the entry's revision. */
static bool needs_less_work(const struct total *a, const struct total *b) {
    return a->total.count + KEYS_PER_EVENT * b->revision <
           b->total.count + KEYS_PER_EVENT * a->revision;
}

/* Returns `best` unless the ring has a better entry. */
static const struct total *find_best(const struct total_ring *ring, const struct counted_range *own,
                                     bool reverse, uint64_t revision, const struct total *best) {
    for (size_t i = 0; i < MIN(ring->added, TOTALS_MAX); i++) {
        const struct total *entry = &ring->entries[i];
        bool fits_revision = revision ? entry->revision == revision : entry->total.revision != 0;

        if (!fits_revision || (best && !needs_less_work(entry, best)))
            continue;
        if (is_same_range(&entry->range, own) ||
            (entry->gap_keys_max > 0 && ends_with(&entry->range, own, reverse)))
            best = entry;
    }
    return best;
}

static void start_from(struct total_derivation *derivation, const struct total *entry,
                       bool reverse) {
    struct counted_range *earlier = &derivation->earlier, *own = &derivation->own;

    counted_range_copy(earlier, &entry->range);
    derivation->update.total = entry->total;
    derivation->has_gap = !is_same_range(earlier, own);
    if (!derivation->has_gap)
        return;
    derivation->gap.range = reverse ? keys_between(&own->end, &earlier->end)
                                    : keys_between(&earlier->first, &own->first);
    derivation->gap.headers_only = true;
    derivation->gap_keys_left = entry->gap_keys_max;
}

void totals_find(const struct totals *totals, const struct kv_list_options *options,
                 uint64_t revision, struct total_derivation *derivation) {
    struct counted_range *own = &derivation->own;
    _cleanup_free_ uint8_t *memory = NULL;
    const struct total *best;

    /* Derive nothing for a list that is not sorted by key: it scans the whole range anyway. */
    if (options->sort != RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY)
        return;
    buffer_set(&own->first, range_first(&options->range));
    buffer_set(&own->end, range_end(&options->range, &memory));
    if (options->behind.size > 0)
        skip_through(own, options->behind, options->reverse);
    if (!key_is_below(buffer_bytes(&own->first), buffer_bytes(&own->end)))
        return;
    derivation->is_wanted = true;
    derivation->is_latest = revision == 0;
    best = find_best(&totals->ranges, own, options->reverse, revision, NULL);
    best = find_best(&totals->rests, own, options->reverse, revision, best);
    if (best)
        start_from(derivation, best, options->reverse);
}

/* ---- deriving ---- */

static bool subtract_key(void *data, const uint8_t *, size_t, const struct state_record *) {
    struct total_derivation *derivation = data;
    uint64_t *count = &derivation->update.total.count;

    derivation->gap_keys_left--;
    *count = derivation->gap_keys_left > 0 ? *count - 1 : 0;
    return *count > 0;
}

static int subtract_gap(struct total_derivation *derivation, struct kv_slice *slice) {
    int r;

    if (derivation->gap_keys_left == 0 || derivation->update.total.count == 0)
        return 0;
    r = kv_scan(slice, &derivation->gap, subtract_key, derivation);
    if (r != 0)
        return r;
    derivation->gap_keys_left = 0;
    return slice->work > 0 ? 0 : KV_AGAIN;
}

int total_derive(struct total_derivation *derivation, struct kv_slice *slice, uint64_t *ret_total) {
    const struct kv_range range =
        keys_between(&derivation->earlier.first, &derivation->earlier.end);
    int r = derivation->is_latest ? kv_update_total(slice, &range, &derivation->update) : 0;

    if (r != 0)
        return r;
    r = subtract_gap(derivation, slice);
    if (r != 0)
        return r;
    *ret_total = derivation->update.total.count;
    return 0;
}

void total_derivation_deinit(struct total_derivation *derivation) {
    counted_range_deinit(&derivation->own);
    counted_range_deinit(&derivation->earlier);
    buffer_deinit(&derivation->gap.resume);
}
