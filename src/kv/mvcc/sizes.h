/* Reads the sizes of all retained versions of the keys in a range, in slices. Also works on
 * views. */
#pragma once

#include "kv/mvcc/scan.h"
#include "store/state/history.h"

struct kv_size_scan {
    struct kv_range range;
    struct state_budget position; /* starts as zero; the caller frees its buffer */
};

/* For a current version, `bytes` is the size of its key and value. For an old version, it is the
 * size that counts towards HistoryBytes=. */
typedef void (*kv_visit_size)(void *data, struct bytes key, bool is_current, uint64_t bytes);
/* Visits, in key order, the versions written up to the slice's revision. Returns as kv_scan(). */
[[nodiscard]] int kv_scan_sizes(struct kv_slice *slice, struct kv_size_scan *scan,
                                kv_visit_size visit, void *data);
