/* Reads one page of a list.
 *
 * For a list in key order, the scan stops when the page is full. It counts the remaining keys only
 * if a total is wanted.
 *
 * For any other order, the scan covers the whole range, and keeps the items that sort first in a
 * heap. Their values are read afterwards, unless the list is sorted by value.
 *
 * A heap needs no extra memory, and can sort a little at a time. A large heap does not fit into the
 * CPU's cache, however, which makes it the largest single cost of such a list. */
#include "kv/mvcc/list.h"

#include <sys/param.h>

#include "base/prefetch.h"
#include "kv/mvcc/item.h"

enum {
    HEAP_WORK = 4,                               /* the work of one insertion or removal */
    ITEM_OVERHEAD = sizeof(struct kv_item) + 16, /* includes malloc()'s overhead */
    SMALL_VALUE_MAX = 256, /* keeping such a value is cheaper than looking it up later */
    PREFETCHED_ITEMS = 8,
};

/* ---- a binary heap, with the item that sorts last at index 0 ---- */

static int order_by(Raftkv__V1__SortTarget target, const struct kv_item *a,
                    const struct kv_item *b) {
    switch (target) {
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_VERSION:
        return order_of(a->version, b->version);
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_CREATE_REVISION:
        return order_of(a->create_revision, b->create_revision);
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_MODIFY_REVISION:
        return order_of(a->modify_revision, b->modify_revision);
    default:
        return bytes_compare((struct bytes){a->value, a->value_size},
                             (struct bytes){b->value, b->value_size});
    }
}

/* Whether `a` comes before `b` in the list. */
static inline bool sorts_before(const struct kv_list_options *options, const struct kv_item *a,
                                const struct kv_item *b) {
    int order = order_by(options->sort, a, b);

    /* Keys that one transaction wrote have equal revisions. Break the tie by their position in the
     * scan, because comparing the keys would miss the CPU's cache. */
    if (order == 0 && a->position > 0 && b->position > 0)
        order = order_of(a->position, b->position);
    if (order == 0)
        return bytes_compare(item_key(a), item_key(b)) < 0;
    return options->reverse ? order > 0 : order < 0;
}

/* Adds items[count - 1] to the heap of the items before it. */
static void heap_push(const struct kv_list_options *options, struct kv_item *items, size_t count) {
    size_t hole = count - 1;
    struct kv_item item = items[hole];

    for (; hole > 0 && sorts_before(options, &items[(hole - 1) / 2], &item); hole = (hole - 1) / 2)
        items[hole] = items[(hole - 1) / 2];
    items[hole] = item;
}

/* Moves the top of the heap to items[count - 1], and turns the items before it into a heap again.
 * The item that was at items[count - 1] nearly always belongs at the bottom of the heap, so the
 * search for its new place starts there. */
static void heap_pop(const struct kv_list_options *options, struct kv_item *items, size_t count) {
    struct kv_item item = items[--count];
    size_t hole = 0;

    items[count] = items[0];
    for (size_t child = 1; child < count; child = 2 * hole + 1) {
        if (4 * child + 11 <= count)
            prefetch_bytes(&items[4 * child + 3], 8 * sizeof *items); /* two levels further down */
        child += child + 1 < count && sorts_before(options, &items[child], &items[child + 1]);
        items[hole] = items[child];
        hole = child;
    }
    items[hole] = item;
    heap_push(options, items, hole + 1);
}

/* ---- pages ---- */

struct listing {
    struct kv_scan scan;
    uint8_t *value_to;
    size_t capacity;
    bool selected; /* the keys of the page are known */
    /* For a sorted list, the page lies between these two items. An item with a NULL key sets no
     * bound. */
    struct kv_item after, before;
    size_t unsorted;
};

struct page {
    struct kv_slice *slice;
    const struct kv_list_options *options;
    struct kv_list *list;
    struct listing *listing;
};

static bool is_sorted(const struct kv_list_options *options) {
    return options->sort != RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY;
}

static bool scans_values(const struct kv_list_options *options) {
    if (is_sorted(options))
        return options->sort == RAFTKV__V1__SORT_TARGET__SORT_TARGET_VALUE;
    return !options->keys_only && !options->count_only;
}

static bool keeps_small_values(const struct kv_list_options *options) {
    return options->looks_ahead && !options->keys_only && !scans_values(options);
}

static bool is_within(uint64_t number, uint64_t min, uint64_t max) {
    return number >= min && (max == 0 || number <= max);
}

bool kv_list_matches(const struct kv_list_options *options, const struct state_record *record) {
    return is_within(record->create_revision, options->min_create_revision,
                     options->max_create_revision) &&
           is_within(record->modify_revision, options->min_modify_revision,
                     options->max_modify_revision);
}

static size_t page_bytes(const struct kv_list_options *options, const struct kv_item *item) {
    if (options->looks_ahead)
        return item->key_size + item->value_size + ITEM_OVERHEAD;
    return item->key_size + item->value_size + (options->keys_only ? 0 : item->omitted_size);
}

static bool has_room(const struct kv_list_options *options, const struct kv_list *list,
                     const struct kv_item *item) {
    return list->count < options->limit &&
           (list->count == 0 || list->bytes + page_bytes(options, item) <= options->max_bytes);
}

static void append(const struct page *page, struct kv_item item) {
    struct kv_list *list = page->list;

    if (list->count == page->listing->capacity) {
        page->listing->capacity = MAX(2 * list->count, 8);
        list->items = xrealloc(list->items, page->listing->capacity * sizeof *list->items);
    }
    list->items[list->count++] = item;
    list->bytes += page_bytes(page->options, &item);
}

static struct kv_item copy_to_arena(struct kv_list *list, const struct kv_item *item) {
    return item_copy_to(item, arena_take(&list->memory, item->key_size + item->value_size));
}

static void set_next(struct kv_list *list, struct bytes key) {
    list->more = true;
    buffer_append(&list->next, key.data, key.size);
}

/* ---- key order ---- */

static bool add_in_order(void *data, const uint8_t *key, size_t key_size,
                         const struct state_record *record) {
    const struct page *page = data;
    const struct kv_list_options *options = page->options;
    struct kv_list *list = page->list;
    struct kv_item item;

    list->examined++;
    if (!kv_list_matches(options, record))
        return true;
    if (options->count_only && list->count < options->limit) {
        list->passed = list->examined;
        if (++list->count == options->limit)
            buffer_append(&list->last, key, key_size);
        return true;
    }
    item = item_borrow((struct bytes){key, key_size}, record, scans_values(options));
    if (!has_room(options, list, &item)) {
        set_next(list, item_key(&item));
        return false;
    }
    list->passed = list->examined;
    item = copy_to_arena(list, &item);
    if (!record->value && item.value_size > 0)
        page->listing->value_to = item.value;
    append(page, item);
    return true;
}

static bool add_to_total(void *data, const uint8_t *, size_t, const struct state_record *) {
    ++*(uint64_t *)data;
    return true;
}

static int fill_in_order(struct page *page) {
    struct listing *listing = page->listing;

    if (!listing->selected) {
        int r = kv_scan(page->slice, &listing->scan, add_in_order, page);

        if (r != 0 || !page->list->more || !page->options->with_total)
            return r;
        listing->selected = true;
        listing->scan.headers_only = true;
        kv_scan_skip(&listing->scan, buffer_bytes(&page->list->next));
    }
    return kv_scan(page->slice, &listing->scan, add_to_total, &page->list->examined);
}

/* ---- other orders ---- */

/* Returns an upper bound on the memory that the item would take if the same list were read with
 * `looks_ahead` set. */
static size_t bytes_to_look_ahead(const struct kv_list_options *options,
                                  const struct kv_item *item) {
    bool adds_value = !options->keys_only && item->omitted_size <= SMALL_VALUE_MAX;

    return item->key_size + item->value_size + (adds_value ? item->omitted_size : 0) +
           ITEM_OVERHEAD;
}

static bool add_to_heap(void *data, const uint8_t *key, size_t key_size,
                        const struct state_record *record) {
    const struct page *page = data;
    const struct kv_list_options *options = page->options;
    bool with_value = scans_values(options) || (keeps_small_values(options) && record->value &&
                                                record->value_size <= SMALL_VALUE_MAX);
    struct kv_item item = item_borrow((struct bytes){key, key_size}, record, with_value);
    struct listing *listing = page->listing;
    struct kv_list *list = page->list;

    list->examined++;
    item.position = list->examined <= UINT32_MAX ? (uint32_t)list->examined : 0;
    if (!kv_list_matches(options, record) ||
        (listing->after.key && !sorts_before(options, &listing->after, &item)))
        return true;
    if (options->observe)
        options->observe(options->observer, &item);
    list->bytes_for_all += bytes_to_look_ahead(options, &item);
    if (listing->before.key && !sorts_before(options, &item, &listing->before))
        return true;
    if (options->keeps_all) {
        append(page, copy_to_arena(list, &item));
        heap_push(options, list->items, list->count);
        return true;
    }
    append(page, item_copy(&item));
    heap_push(options, list->items, list->count);
    while (list->count > options->limit || (list->count > 1 && list->bytes > options->max_bytes)) {
        heap_pop(options, list->items, list->count);
        kv_item_deinit(&listing->before);
        listing->before = list->items[--list->count];
        list->bytes -= page_bytes(options, &listing->before);
    }
    return true;
}

/* Moves one item from the heap to its final place, and reads its value. */
static int place_item(const struct page *page) {
    struct kv_item *item = &page->list->items[page->listing->unsorted - 1], whole;
    int r;

    heap_pop(page->options, page->list->items, page->listing->unsorted--);
    page->slice->work -= MIN(page->slice->work, HEAP_WORK);
    if (page->options->keys_only || page->options->looks_ahead || item->omitted_size == 0)
        return 0;
    r = kv_get(page->slice, item_key(item), &whole);
    if (r != 0)
        return r;
    kv_item_deinit(item);
    *item = whole;
    return 0;
}

static int fill_sorted(struct page *page) {
    struct listing *listing = page->listing;
    int r = 0;

    if (!listing->selected) {
        r = kv_scan(page->slice, &listing->scan, add_to_heap, page);
        if (r != 0)
            return r;
        listing->selected = true;
        listing->unsorted = page->list->count;
        if (listing->before.key)
            set_next(page->list, item_key(&listing->before));
    }
    while (r == 0 && listing->unsorted > 0) {
        r = place_item(page);
        if (r == 0 && page->slice->work == 0)
            r = KV_AGAIN;
    }
    return r;
}

/* ---- pages ---- */

static int start(struct kv_slice *slice, const struct kv_list_options *options,
                 struct kv_list *list) {
    struct listing *listing = xmalloc(sizeof *listing);
    int r;

    *listing = (struct listing){0};
    listing->scan.range = options->range;
    listing->scan.reverse = options->reverse;
    listing->scan.headers_only = !scans_values(options) && !keeps_small_values(options);
    if (is_sorted(options) ? keeps_small_values(options) : scans_values(options))
        listing->scan.value_to = &listing->value_to;
    list->unfinished = listing;
    list->revision = slice->revision;
    if (options->behind.size == 0)
        return 0;
    if (!is_sorted(options)) {
        kv_scan_skip(&listing->scan, options->behind);
        return 0;
    }
    /* The continuation key must be in the range, because the caller is authorized only for that
     * range. */
    if (!range_holds(&options->range, options->behind))
        return ERROR_INVALID_ARGUMENT;
    r = kv_get(slice, options->behind, &listing->after);
    return r == ERROR_NOT_FOUND ? ERROR_INVALID_ARGUMENT : r;
}

static void listing_free(struct listing *listing) {
    if (!listing)
        return;
    buffer_deinit(&listing->scan.resume);
    kv_item_deinit(&listing->after);
    kv_item_deinit(&listing->before);
    free(listing);
}

static void finish(const struct kv_list_options *options, struct kv_list *list) {
    listing_free(TAKE(list->unfinished));
    list->total = options->with_total ? list->examined : 0;
    if (!list->items)
        return;
    buffer_append(&list->last, list->items[list->count - 1].key,
                  list->items[list->count - 1].key_size);
    for (size_t i = 0; options->keys_only && !options->looks_ahead && i < list->count; i++) {
        struct kv_item *item = &list->items[i];

        item->omitted_size = options->with_sizes ? item->omitted_size + item->value_size : 0;
        item->value_size = 0;
    }
}

int kv_list(struct kv_slice *slice, const struct kv_list_options *options, struct kv_list *list) {
    int r = list->unfinished ? 0 : start(slice, options, list);
    struct page page = {slice, options, list, list->unfinished};

    if (r == 0)
        r = is_sorted(options) ? fill_sorted(&page) : fill_in_order(&page);
    if (r == 0)
        finish(options, list);
    return r;
}

static int copy_with_value(const struct page *page, const struct kv_item *from,
                           struct kv_item *ret) {
    struct kv_item item = *from;

    if (!page->options->keys_only && from->omitted_size > 0) {
        struct state_record record;
        int r = kv_lookup(page->slice, item_key(from), false, &record);

        if (r != 0)
            return r;
        item = item_borrow(item_key(from), &record, true);
    }
    *ret = copy_to_arena(page->list, &item);
    return 0;
}

int kv_list_take(struct kv_slice *slice, const struct kv_list_options *options,
                 const struct kv_list *ahead, size_t first, struct kv_list *list) {
    struct page page = {slice, options, list, list->unfinished};

    if (!page.listing)
        page.listing = list->unfinished = xcalloc(1, sizeof *page.listing);
    list->revision = slice->revision;
    while (first + list->count < ahead->count) {
        const struct kv_item *next = &ahead->items[first + list->count];
        struct kv_item item;
        int r;

        if (!has_room(options, list, next)) {
            set_next(list, item_key(next));
            break;
        }
        if (slice->work == 0)
            return KV_AGAIN;
        if (first + list->count + PREFETCHED_ITEMS < ahead->count)
            prefetch_bytes(next[PREFETCHED_ITEMS].key, SMALL_VALUE_MAX);
        r = copy_with_value(&page, next, &item);
        if (r != 0)
            return r;
        kv_slice_spend(slice, 1 + next->value_size / KV_BYTES_PER_WORK);
        append(&page, item);
    }
    if (!list->more && ahead->more)
        set_next(list, buffer_bytes(&ahead->next));
    finish(options, list);
    return 0;
}

void kv_list_release(struct kv_list *list, size_t first, size_t end) {
    for (size_t i = first; list->items && !list->memory.pieces && i < end; i++)
        kv_item_deinit(&list->items[i]);
}

void kv_list_deinit(struct kv_list *list) {
    kv_list_release(list, 0, list->count);
    arena_deinit(&list->memory);
    free(list->items);
    buffer_deinit(&list->last);
    buffer_deinit(&list->next);
    listing_free(list->unfinished);
    *list = (struct kv_list){0};
}
