/*
 * gaps: decides whether a watch has missed anything if it starts at a compacted revision. The gap
 * reaches from the watch's start to the floor, where the history starts. The watch has missed
 * something if any of its keys was put or deleted in the gap. Puts are found in the state at the
 * floor, and deletes in the summary of kv/mvcc/compacted_deletes.h. Also works on views.
 *
 * A watch has missed a put if one of its keys, at the floor, has a modify revision that the watch
 * has not received. A watch of a single key skips the check for deletes if the key still exists
 * unchanged.
 */
#pragma once

#include "kv/mvcc/events.h"

struct kv_gap {
    uint64_t from; /* the first revision that the watch wants */
    const struct kv_interest *interests;
    size_t count;
    /* If set, changes at the revision `from` itself do not count as missed. They are rebuilt from
     * the state, without their previous versions and in no particular order. */
    bool rebuilds_first;

    /* The result: */
    bool empty;               /* nothing was missed; false if that is not certain */
    struct kv_changes events; /* the rebuilt events at `from`; the caller frees them */
};

struct kv_gap_result {
    size_t checked;   /* the number of gaps checked, at least 1; the rest need another call */
    uint64_t floor;   /* where the gaps end */
    uint64_t applied; /* the state's revision */
};

/* Checks as many of the gaps, in order, as a bounded amount of work allows. A gap does not count as
 * empty if a client has requested its compaction, or if the state cannot be read. */
struct kv_gap_result kv_check_gaps(struct state *state, struct kv_gap *gaps, size_t count);
