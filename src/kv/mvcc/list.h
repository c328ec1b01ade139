/*
 * kv/mvcc: keys and their history. It reads them at a revision, records their changes, and decides
 * which revisions are readable. It knows nothing of leases, users or transactions. May use kv/core.
 *
 * This header has single keys and single pages. See also reader.h, events.h, history.h and pins.h.
 */
#pragma once

#include "base/arena.h"
#include "base/limits.h"
#include "kv/mvcc/scan.h"
#include "store/state/history.h"

struct kv_item {
    uint8_t *key; /* key and value are one allocation, at `key` */
    size_t key_size;
    uint8_t *value;
    size_t value_size;
    uint64_t create_revision;
    uint64_t modify_revision;
    uint64_t version;
    uint64_t lease;        /* 0: none */
    uint32_t omitted_size; /* of the value, in a list with `with_sizes` */
    uint32_t position;     /* private: in the scan of a sorted list; 0: unknown */
};
void kv_item_deinit(struct kv_item *item);

/* Copies a key and its value. ERROR_NOT_FOUND if it is missing. */
int kv_get(struct kv_slice *slice, struct bytes key, struct kv_item *ret);

struct kv_list_options {
    struct kv_range range;
    struct bytes behind; /* continue after this key, the last of the previous page; empty: start */
    bool reverse;        /* the last keys first */
    uint32_t limit;      /* 1 to LIST_ITEMS_MAX items; with count_only, up to COUNT_KEYS_MAX keys */
    uint64_t max_bytes;  /* of keys and values; the first item is always returned */
    bool keys_only;
    bool count_only;
    bool with_sizes, with_total; /* as in ListRequest */
    /* Read a sorted list ahead, so that kv_list_take() can take pages from it. Such a list omits
     * large values. It may have any `limit`, and `max_bytes` bounds its memory. */
    bool looks_ahead;
    bool keeps_all; /* with looks_ahead: all items are known to fit, so they share their memory */
    /* A sorted list calls this function for every item of its scan, in no particular order,
     * including the items of later pages. May be NULL. */
    void (*observe)(const void *observer, const struct kv_item *item);
    const void *observer;
    Raftkv__V1__SortTarget sort;
    uint64_t min_create_revision, max_create_revision, min_modify_revision, max_modify_revision;
};

/* Returns the options of a validated request, without its continuation. They point into the
 * request. */
struct kv_list_options kv_list_options_of(const Raftkv__V1__ListRequest *request);

struct kv_list {
    struct kv_item *items;
    size_t count;       /* of items, or, with count_only, of keys */
    bool more;          /* there are further keys after `last` */
    struct buffer last; /* the last key, unless there was none */
    struct buffer next; /* the key after `last`, if `more` is set */
    uint64_t revision;
    uint64_t total;
    uint64_t examined; /* the keys examined, including `next` and those that filters reject */
    uint64_t passed;   /* for a list in key order: the keys examined up to `last` */
    size_t bytes;      /* of the keys and values so far */
    /* If the list is sorted: enough max_bytes to look ahead at this and all later pages. */
    uint64_t bytes_for_all;
    struct listing *unfinished; /* private */
    struct arena memory;        /* private: if it is used, the items have no allocations */
};
/*
 * Fills a page, which starts zeroed and must be deinitialized whatever the result. Returns as
 * kv_scan() does, or ERROR_INVALID_ARGUMENT if a sorted list continues after a key that is not in
 * it. Needs no more memory than the page and two items.
 */
int kv_list(struct kv_slice *slice, const struct kv_list_options *options, struct kv_list *list);
/* Like kv_list(), but without a scan: takes the page from the items of `ahead`, starting at index
 * `first`. */
int kv_list_take(struct kv_slice *slice, const struct kv_list_options *options,
                 const struct kv_list *ahead, size_t first, struct kv_list *list);
/* Frees the items from `first` to before `end` early, unless they share their memory. */
void kv_list_release(struct kv_list *list, size_t first, size_t end);
void kv_list_deinit(struct kv_list *list);
/* Whether a key passes the filters on its revisions. */
bool kv_list_matches(const struct kv_list_options *options, const struct state_record *record);
