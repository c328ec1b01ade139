/*
 * kv/mvcc: keys and their history. It reads them at a revision, records their changes, and decides
 * which revisions are readable. It knows nothing of leases, users or transactions. May use kv/core.
 *
 * This header declares the reads of a single key and of a single page of a list. See also reader.h,
 * events.h, history.h and pins.h.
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
    uint32_t omitted_size; /* the size of the omitted value, in a list with `with_sizes` */
    uint32_t position;     /* private: the position in the scan of a sorted list; 0: unknown */
};
void kv_item_deinit(struct kv_item *item);

/* Reads a copy of a key and its value. Returns ERROR_NOT_FOUND if the key does not exist. */
[[nodiscard]] int kv_get(struct kv_slice *slice, struct bytes key, struct kv_item *ret);

struct kv_list_options {
    struct kv_range range;
    /* The last key of the previous page, after which the list continues. Empty for the first
     * page. */
    struct bytes behind;
    bool reverse;   /* the last keys first */
    uint32_t limit; /* 1 to LIST_ITEMS_MAX items; with count_only, up to COUNT_KEYS_MAX keys */
    /* The limit on the size of the keys and values. The first item is returned even if it is
     * larger. */
    uint64_t max_bytes;
    bool keys_only;
    bool count_only;
    bool with_sizes, with_total; /* as in ListRequest */
    /* Reads the items of several pages of a sorted list at once, so that kv_list_take() can take
     * pages from the result. Such a list omits large values. It may have any `limit`, and
     * `max_bytes` bounds its memory. */
    bool looks_ahead;
    /* With `looks_ahead`: all items are known to fit, so they are allocated in one arena. */
    bool keeps_all;
    /* A sorted list calls this function for every item of its scan, in no particular order,
     * including the items of later pages. May be NULL. */
    void (*observe)(const void *observer, const struct kv_item *item);
    const void *observer;
    Raftkv__V1__SortTarget sort;
    uint64_t min_create_revision, max_create_revision, min_modify_revision, max_modify_revision;
};

/* Returns the options of a validated request, without its continuation. The options point into the
 * request. */
struct kv_list_options kv_list_options_of(const Raftkv__V1__ListRequest *request);

struct kv_list {
    struct kv_item *items;
    size_t count;       /* the number of items or, with count_only, of keys */
    bool more;          /* there are further keys after `last` */
    struct buffer last; /* the page's last key; empty if the page has none */
    struct buffer next; /* the key after `last`, if `more` is set */
    uint64_t revision;
    uint64_t total;
    uint64_t examined; /* the keys examined, including `next` and those that filters reject */
    uint64_t passed;   /* for a list in key order: the keys examined up to `last` */
    size_t bytes;      /* the size of the keys and values so far */
    /* For a sorted list: a `max_bytes` with which `looks_ahead` would keep the items of this page
     * and of all later pages. */
    uint64_t bytes_for_all;
    struct listing *unfinished; /* private */
    struct arena memory;        /* private: if in use, holds the keys and values of all items */
};
/*
 * Reads one page into `list`, which starts zeroed and must be deinitialized whatever the result.
 * Returns the results of kv_scan(). Also returns ERROR_INVALID_ARGUMENT if a sorted list is to
 * continue after a key that is not in the list. Needs no more memory than the page and two items.
 */
[[nodiscard]] int kv_list(struct kv_slice *slice, const struct kv_list_options *options,
                          struct kv_list *list);
/* Like kv_list(), but without a scan: takes the page from the items of `ahead`, starting at index
 * `first`. */
[[nodiscard]] int kv_list_take(struct kv_slice *slice, const struct kv_list_options *options,
                               const struct kv_list *ahead, size_t first, struct kv_list *list);
/* Frees the items at the indexes [first, end) early. Does nothing if the items are allocated in the
 * list's arena. */
void kv_list_release(struct kv_list *list, size_t first, size_t end);
void kv_list_deinit(struct kv_list *list);
/* Whether the record's create and modify revisions are within the bounds that `options` sets. */
bool kv_list_matches(const struct kv_list_options *options, const struct state_record *record);
