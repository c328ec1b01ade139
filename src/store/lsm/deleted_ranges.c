#include "store/lsm/deleted_ranges.h"

enum { MEMORY_MAX = 256 * 1024, ITEMS_AT_ONCE = 64 };

void deleted_ranges_init(struct deleted_ranges *ranges, uint64_t tombstones_min) {
    *ranges = (struct deleted_ranges){.tombstones_min = tombstones_min};
    pthread_mutex_init(&ranges->lock, NULL);
}

void deleted_ranges_deinit(struct deleted_ranges *ranges) {
    deleted_ranges_clear(ranges);
    pthread_mutex_destroy(&ranges->lock);
}

void deleted_range_deinit(struct deleted_range *range) {
    saved_key_deinit(&range->low);
    saved_key_deinit(&range->high);
}

static void free_range(struct deleted_range *range) {
    deleted_range_deinit(range);
    free(range);
}

static struct deleted_range *copy_range(const struct deleted_range *range) {
    struct deleted_range *copy = xcalloc(1, sizeof *copy);

    saved_key_set(&copy->low, &range->low.key);
    saved_key_set(&copy->high, &range->high.key);
    copy->tombstones = range->tombstones;
    copy->since = range->since;
    return copy;
}

static size_t memory_of(const struct deleted_range *range) {
    return sizeof *range + range->low.capacity + range->high.capacity;
}

/* The index of the first range whose upper bound is at least `key`, or the count. */
static size_t search(const struct deleted_ranges *ranges, const struct row_key *key) {
    size_t low = 0, high = ranges->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (row_key_compare(&ranges->items[middle]->high.key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool starts_by(const struct deleted_ranges *ranges, size_t index,
                      const struct row_key *key) {
    return index < ranges->count && row_key_compare(&ranges->items[index]->low.key, key) <= 0;
}

/* The caller owns the result. */
static struct deleted_range *take(struct deleted_ranges *ranges, size_t index) {
    struct deleted_range *range = ranges->items[index];

    memmove(ranges->items + index, ranges->items + index + 1,
            (--ranges->count - index) * sizeof(struct deleted_range *));
    ranges->memory -= memory_of(range);
    return range;
}

/* Evicts a pseudo-random range. Scans that cycle through more ranges than the cache holds then
 * still find some of them. */
static void evict(struct deleted_ranges *ranges) {
    uint32_t fraction = ++ranges->evictions * 0x9e3779b9U;

    free_range(take(ranges, (uint64_t)fraction * ranges->count >> 32));
}

/* Takes ownership of the range, which must not overlap any other. */
static void insert(struct deleted_ranges *ranges, struct deleted_range *range) {
    size_t index;

    if (range->tombstones < ranges->tombstones_min ||
        row_key_compare(&range->low.key, &range->high.key) >= 0) {
        free_range(range);
        return;
    }
    while (ranges->count > 0 && ranges->memory + memory_of(range) > MEMORY_MAX)
        evict(ranges);
    if (ranges->count % ITEMS_AT_ONCE == 0)
        ranges->items = xrealloc(ranges->items,
                                 (ranges->count + ITEMS_AT_ONCE) * sizeof(struct deleted_range *));
    index = search(ranges, &range->high.key);
    memmove(ranges->items + index + 1, ranges->items + index,
            (ranges->count++ - index) * sizeof(struct deleted_range *));
    ranges->items[index] = range;
    ranges->memory += memory_of(range);
}

bool deleted_ranges_find(struct deleted_ranges *ranges, const struct row_key *key, uint64_t time,
                         bool lower, struct saved_key *ret_bound) {
    size_t index;
    bool found;

    pthread_mutex_lock(&ranges->lock);
    index = search(ranges, key);
    found = starts_by(ranges, index, key) && ranges->items[index]->since <= time;
    if (found)
        saved_key_set(ret_bound,
                      lower ? &ranges->items[index]->low.key : &ranges->items[index]->high.key);
    pthread_mutex_unlock(&ranges->lock);
    return found;
}

void deleted_ranges_add(struct deleted_ranges *ranges, const struct deleted_range *range) {
    size_t index = search(ranges, &range->low.key);
    struct deleted_range *joined;

    if (range->tombstones < ranges->tombstones_min && !starts_by(ranges, index, &range->high.key))
        return;
    /* If a known range already covers the new range, leave it unchanged. It keeps its earlier
     * `since`, so older views can still use it. */
    if (starts_by(ranges, index, &range->low.key) &&
        row_key_compare(&range->high.key, &ranges->items[index]->high.key) <= 0)
        return;
    joined = copy_range(range);
    pthread_mutex_lock(&ranges->lock);
    while (starts_by(ranges, index, &range->high.key)) {
        struct deleted_range *other = take(ranges, index);

        if (row_key_compare(&other->low.key, &joined->low.key) < 0)
            saved_key_set(&joined->low, &other->low.key);
        if (row_key_compare(&other->high.key, &joined->high.key) > 0)
            saved_key_set(&joined->high, &other->high.key);
        joined->tombstones += other->tombstones;
        free_range(other);
    }
    insert(ranges, joined);
    pthread_mutex_unlock(&ranges->lock);
}

/* Splits the range that contains the key. Each part gets half of the estimated tombstones, so a
 * range disappears after a few keys have been created in it. */
void deleted_ranges_exclude(struct deleted_ranges *ranges, const struct row_key *key) {
    struct deleted_range *lower, *upper;
    size_t index = search(ranges, key);

    ranges->generation++;
    if (!starts_by(ranges, index, key))
        return;
    pthread_mutex_lock(&ranges->lock);
    lower = take(ranges, index);
    lower->tombstones /= 2;
    upper = copy_range(lower);
    saved_key_set(&lower->high, &(struct row_key){key->space, key->bytes, 0});
    saved_key_set_after(&upper->low, key);
    insert(ranges, lower);
    insert(ranges, upper);
    pthread_mutex_unlock(&ranges->lock);
}

void deleted_ranges_clear(struct deleted_ranges *ranges) {
    pthread_mutex_lock(&ranges->lock);
    while (ranges->count > 0)
        free_range(take(ranges, ranges->count - 1));
    free(TAKE(ranges->items));
    pthread_mutex_unlock(&ranges->lock);
    ranges->generation++;
}
