/*
 * reader: lists any number of keys at one revision, page by page. Each value is read once.
 *
 * A reader stores its position in the list. If the list is not in key order, the reader also keeps
 * some of the items that come next. It holds no pointers into the state, and only
 * kv_reader_advance() moves it on. So the caller can drop a page and read it again, even from
 * another state that has the same revision.
 */
#pragma once

#include "kv/mvcc/list.h"
#include "kv/mvcc/pins.h"

/* Returns the size of an item in the caller's encoding. The item has no value, only `value_size`.
 * Runs on the lane that reads the page. */
typedef size_t (*kv_item_size)(const Raftkv__V1__KeyValue *item);

/* Starts zeroed, except for the first two fields. */
struct kv_reader {
    uint64_t remaining;     /* the limit on the items of all further pages; at least 1 */
    kv_item_size item_size; /* measures the items for struct kv_extent; may be NULL */
    uint64_t revision;      /* 0 until the reader has advanced */
    struct buffer last;     /* the last key so far */
    struct kv_pin pin;      /* for the owner to set; released on closing */

    /* A list that is not in key order needs a scan to find its next items. After the first page,
     * the reader keeps as many of them as fit into `ahead_bytes`, which the owner may set. With 0,
     * each scan finds only one page. */
    size_t ahead_bytes;
    /* The value of `ahead_bytes` that would be enough to keep all items. It is UINT64_MAX if the
     * limit `remaining` may exclude some items. */
    uint64_t bytes_for_all;
    struct kv_list ahead;
    size_t taken; /* the number of items in `ahead` that have been returned */
};

/* The size of all pages of a list together. */
struct kv_extent {
    uint64_t bytes; /* the sum of item_size() */
    bool more;      /* the reader's limit leaves items out */
};

/* One page of a list. It starts zeroed, and may be moved in memory between two slices. */
struct kv_page {
    struct kv_list list; /* only the first page has a total */
    bool is_last;
    /* Set only on a first page that is not also the last, and only if the reader has
     * `item_size`. */
    struct kv_extent extent;

    /* Private: the pass over the keys that follow the first page. */
    bool is_listed;
    uint64_t measured; /* the number of items measured so far */
    struct kv_scan rest;
    struct kv_list ahead; /* sorted items to measure, or the next ones for the reader */
    bool has_ahead;
};

/*
 * Reads the next page. For every page but the first, the slice must be at the reader's revision.
 * `options` describe the first page, and must not have count_only. Returns as kv_list() does.
 *
 * The total and the extent come from one pass over the remaining keys, which reads no values. A
 * list that is not in key order gets both from the pass for its first page, unless the limit may
 * omit items. Such a list needs another pass whenever the items in reader->ahead are used up.
 */
[[nodiscard]] int kv_reader_read(const struct kv_reader *reader, struct kv_slice *slice,
                                 const struct kv_list_options *options, struct kv_page *page);
void kv_page_deinit(struct kv_page *page);

/* Moves the reader past a page that is not the last. Call this function and kv_reader_close() on
 * the loop thread, while no page is being read. */
void kv_reader_advance(struct kv_reader *reader, struct kv_page *page);
void kv_reader_close(struct kv_reader *reader);
