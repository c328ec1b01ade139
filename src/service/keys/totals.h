/*
 * Derives the total of a list from that of a recent one, so that the keys are not counted again.
 *
 * - A client that wants a total with each page, as all of etcd's do, would otherwise cause a
 *   quadratic number of reads. If other members have served some pages since the last known total,
 *   the keys of those pages are counted and subtracted from it.
 * - A client that polls the size of a range, or its first keys, would cause a scan each time.
 */
#pragma once

#include "kv/kv.h"
#include "kv/mvcc/total.h"

struct totals;

struct totals *totals_new(void);
struct totals *totals_free(struct totals *totals);

/* The keys from `first` up to, but not including, `end`. An empty `end` means that there is no
 * upper bound. */
struct counted_range {
    struct buffer first, end;
};

/* The state of one list. While it is zeroed, the functions below derive and remember nothing. */
struct total_derivation {
    bool is_wanted, is_latest;
    struct counted_range own;     /* the range of this list */
    struct counted_range earlier; /* the range whose total is in `update` */
    struct kv_total_update update;
    bool has_gap; /* `earlier` is wider than `own` */
    struct kv_scan gap;
    uint64_t gap_keys_left; /* how many more keys may be subtracted; 0: the scan is over */
};

/* Looks for an earlier total. `revision` is that of the request; 0: the latest. On the loop
 * thread. */
void totals_find(const struct totals *totals, const struct kv_list_options *options,
                 uint64_t revision, struct total_derivation *derivation);
/* Derives the list's total, on any lane. Returns 0 when it is done; *ret_total is then 0 if the
 * list must count its keys itself. Other results are those of kv_scan(). Further calls after 0
 * return the same total. */
[[nodiscard]] int total_derive(struct total_derivation *derivation, struct kv_slice *slice,
                               uint64_t *ret_total);
/* Records the total of the finished page. On the loop. */
void totals_remember(struct totals *totals, const struct total_derivation *derivation,
                     const struct kv_list_options *options, const struct kv_list *page);
void total_derivation_deinit(struct total_derivation *derivation);
