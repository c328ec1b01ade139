#include "kv/mvcc/reader.h"

#include <sys/param.h>

#include "base/check.h"
#include "kv/mvcc/item.h"

enum {
    /* A page this small stays in the CPU's cache until it is sent. */
    LATER_PAGE_BYTES = 512 * 1024,
    /* The limit on the memory for items that are sorted only to measure the size of a list. */
    MEASURED_BYTES = 32 * 1024 * 1024,
};

struct reading {
    const struct kv_reader *reader;
    const struct kv_list_options *options;
    struct kv_page *page;
};

static bool is_in_key_order(const struct kv_list_options *options) {
    return options->sort == RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY;
}

static void assign(struct buffer *to, const struct buffer *from) {
    to->size = 0;
    buffer_append(to, from->data, from->size);
}

/* ---- measuring ---- */

static bool is_measuring(const struct reading *reading) {
    return reading->reader->item_size && !reading->page->is_last && !reading->page->extent.more;
}

static bool has_sizes(const struct kv_list_options *options) {
    return !options->keys_only || options->with_sizes;
}

static void measure_item(const struct reading *reading, const struct kv_item *item) {
    Raftkv__V1__KeyValue header = RAFTKV__V1__KEY_VALUE__INIT;
    struct kv_page *page = reading->page;

    if (page->measured == reading->reader->remaining) {
        page->extent.more = true;
        return;
    }
    header.key = (ProtobufCBinaryData){item->key_size, item->key};
    header.value_size = has_sizes(reading->options) ? item->value_size + item->omitted_size : 0;
    header.create_revision = item->create_revision;
    header.modify_revision = item->modify_revision;
    header.version = item->version;
    header.lease = item->lease;
    page->extent.bytes += reading->reader->item_size(&header);
    page->measured++;
}

static void measure_list(const struct reading *reading, const struct kv_list *list) {
    for (size_t i = 0; i < list->count && is_measuring(reading); i++)
        measure_item(reading, &list->items[i]);
}

static void measure_unsorted(const void *reading, const struct kv_item *item) {
    if (is_measuring(reading))
        measure_item(reading, item);
}

/* Whether the scan for the first page of a sorted list has already measured the whole result. That
 * is so if the limit excludes no item, because the size then does not depend on the order. */
static bool is_measured_unsorted(const struct reading *reading) {
    return !is_in_key_order(reading->options) && !reading->page->is_last &&
           reading->page->list.examined <= reading->reader->remaining;
}

/* ---- the keys after the first page ---- */

static bool visit_rest(void *data, const uint8_t *key, size_t key_size,
                       const struct state_record *record) {
    const struct reading *reading = data;

    reading->page->list.total += reading->options->with_total;
    if (is_measuring(reading) && kv_list_matches(reading->options, record)) {
        struct kv_item item = item_borrow((struct bytes){key, key_size}, record, false);

        measure_item(reading, &item);
    }
    return reading->options->with_total || is_measuring(reading);
}

/* Prepares the scan of the keys that follow the first page. That scan starts at the first key of
 * the next page. The first page has already examined this key, so it is subtracted from the total
 * here, to be counted only once. */
static void start_rest(const struct kv_list_options *options, struct kv_page *page) {
    struct kv_list *list = &page->list;

    list->total = options->with_total ? list->examined - list->more : 0;
    page->rest.range = options->range;
    page->rest.reverse = options->reverse;
    page->rest.headers_only = true;
    assign(&page->rest.resume, &list->next);
    if (list->more && options->reverse)
        buffer_append(&page->rest.resume, "", 1);
}

static int scan_rest(struct reading *reading, struct kv_slice *slice) {
    if (!reading->page->list.more || !(reading->options->with_total || is_measuring(reading)))
        return 0;
    return kv_scan(slice, &reading->page->rest, visit_rest, reading);
}

/* Measures the rest of a list by sorting it, because which items are within the limit depends on
 * their order. `rest.resume` is the last key measured so far. */
static int sort_rest(const struct reading *reading, struct kv_slice *slice) {
    struct kv_list_options options = *reading->options;
    struct kv_page *page = reading->page;

    options.limit = (uint32_t)MIN(UINT32_MAX, reading->reader->remaining);
    options.looks_ahead = true;
    options.max_bytes = MEASURED_BYTES;
    options.with_sizes = has_sizes(&options);
    options.keys_only = true;
    options.with_total = false;
    for (bool more = true; more && is_measuring(reading);) {
        int r;

        options.behind = buffer_bytes(&page->rest.resume);
        r = kv_list(slice, &options, &page->ahead);
        if (r != 0)
            return r;
        measure_list(reading, &page->ahead);
        more = page->ahead.more;
        assign(&page->rest.resume, &page->ahead.last);
        kv_list_deinit(&page->ahead);
    }
    return 0;
}

/* ---- pages ---- */

static struct kv_list_options page_options(const struct reading *reading) {
    const struct kv_reader *reader = reading->reader;
    struct kv_list_options options = *reading->options;

    options.limit = (uint32_t)MIN(options.limit, reader->remaining);
    options.with_total &= reader->revision == 0 && !is_in_key_order(&options);
    if (reader->revision == 0) {
        options.observe = measure_unsorted;
        options.observer = reading;
        return options;
    }
    options.behind = buffer_bytes(&reader->last);
    /* Use small pages to save memory, unless each page would cost a scan of the whole range. */
    if (is_in_key_order(&options) || reader->ahead_bytes > 0)
        options.max_bytes = MIN(options.max_bytes, LATER_PAGE_BYTES);
    return options;
}

static int take_page(const struct reading *reading, struct kv_slice *slice,
                     const struct kv_list_options *options) {
    const struct kv_reader *reader = reading->reader;
    struct kv_page *page = reading->page;

    if (reader->taken < reader->ahead.count)
        return kv_list_take(slice, options, &reader->ahead, reader->taken, &page->list);
    if (!page->has_ahead) {
        struct kv_list_options ahead = *options;
        int r;

        ahead.looks_ahead = true;
        ahead.limit = (uint32_t)MIN(UINT32_MAX, reader->remaining);
        ahead.max_bytes = reader->ahead_bytes;
        ahead.keeps_all = reader->bytes_for_all <= reader->ahead_bytes;
        r = kv_list(slice, &ahead, &page->ahead);
        if (r != 0)
            return r;
        page->has_ahead = true;
    }
    return kv_list_take(slice, options, &page->ahead, 0, &page->list);
}

static int list_page(const struct reading *reading, struct kv_slice *slice) {
    const struct kv_list_options options = page_options(reading);
    struct kv_page *page = reading->page;
    bool looks_ahead = reading->reader->ahead_bytes > 0 && reading->reader->revision != 0 &&
                       !is_in_key_order(&options);
    int r =
        looks_ahead ? take_page(reading, slice, &options) : kv_list(slice, &options, &page->list);

    if (r != 0)
        return r;
    page->is_listed = true;
    page->is_last = !page->list.more || page->list.count == reading->reader->remaining;
    if (reading->reader->revision != 0 || is_measured_unsorted(reading))
        return 0;
    page->extent = (struct kv_extent){0};
    page->measured = 0;
    measure_list(reading, &page->list);
    if (is_in_key_order(&options))
        start_rest(reading->options, page);
    else
        assign(&page->rest.resume, &page->list.last);
    return 0;
}

int kv_reader_read(const struct kv_reader *reader, struct kv_slice *slice,
                   const struct kv_list_options *options, struct kv_page *page) {
    struct reading reading = {reader, options, page};
    int r;

    check(!options->count_only && reader->remaining > 0);
    r = page->is_listed ? 0 : list_page(&reading, slice);
    if (r != 0 || reader->revision != 0 || is_measured_unsorted(&reading))
        return r;
    return is_in_key_order(options) ? scan_rest(&reading, slice) : sort_rest(&reading, slice);
}

void kv_page_deinit(struct kv_page *page) {
    kv_list_deinit(&page->list);
    kv_list_deinit(&page->ahead);
    buffer_deinit(&page->rest.resume);
    *page = (struct kv_page){0};
}

void kv_reader_advance(struct kv_reader *reader, struct kv_page *page) {
    size_t end;

    if (reader->revision == 0)
        reader->bytes_for_all =
            page->list.examined <= reader->remaining ? page->list.bytes_for_all : UINT64_MAX;
    if (page->has_ahead) {
        reader->ahead = page->ahead;
        reader->taken = 0;
        page->ahead = (struct kv_list){0};
    }
    /* Free the items a few at a time, because freeing all of them at the end would block the
     * loop. */
    end = MIN(reader->taken + page->list.count, reader->ahead.count);
    kv_list_release(&reader->ahead, reader->taken, end);
    reader->taken = end;
    if (reader->taken == reader->ahead.count)
        kv_list_deinit(&reader->ahead);
    reader->revision = page->list.revision;
    reader->remaining -= page->list.count;
    assign(&reader->last, &page->list.last);
}

void kv_reader_close(struct kv_reader *reader) {
    kv_pin_release(&reader->pin);
    kv_list_deinit(&reader->ahead);
    buffer_deinit(&reader->last);
}
