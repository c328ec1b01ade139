/* total: updates an earlier count of the keys in a range, using the events since then. */
#pragma once

#include "kv/mvcc/scan.h"

struct kv_total {
    uint64_t count;      /* 0: not known */
    uint64_t revision;   /* 0: no later total can be derived from this one */
    uint64_t generation; /* see kv_generation() */
};

/* The caller sets `total` to the earlier total, if there is one, and zeroes the other fields. */
struct kv_total_update {
    struct kv_total total;
    bool has_started;
    uint64_t work_left; /* after this much more work, a scan would have been quicker */
};

/*
 * Updates the total to the revision of the slice. Its count becomes 0 if there are too many events,
 * or if the history does not have them. The caller must then count the keys itself, and set the
 * count. Returns 0, KV_AGAIN or a negative errno. Once it has returned 0, further calls do nothing.
 */
[[nodiscard]] int kv_update_total(struct kv_slice *slice, const struct kv_range *range,
                                  struct kv_total_update *update);
