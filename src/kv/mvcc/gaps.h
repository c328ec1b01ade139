/*
 * gaps: decides whether a watch that starts before the history has missed anything, that is,
 * whether any of its keys was put or deleted in the gap between the two starts. The state at the
 * floor, where the history starts, shows the puts, and kv/mvcc/compacted_deletes.h the deletes.
 * Also works on views.
 */
#pragma once

#include "kv/mvcc/events.h"

struct kv_gap {
    uint64_t from; /* the first revision that the watch wants */
    const struct kv_interest *interests;
    size_t count;
    /* Changes at `from` itself do not count as missed. They are rebuilt from the state, without
     * their previous versions and in no particular order. */
    bool rebuilds_first;

    /* The result: */
    bool empty;               /* nothing was missed; false if that is not certain */
    struct kv_changes events; /* at `from`; the caller frees them */
};

struct kv_gap_result {
    size_t checked;   /* the number of gaps checked, at least 1; the rest need another call */
    uint64_t floor;   /* where the gaps end */
    uint64_t applied; /* the state's revision */
};

/* Checks the first gaps, with a bounded amount of work. A gap does not count as empty if a client
 * has compacted it, or if the state cannot be read. */
struct kv_gap_result kv_check_gaps(struct state *state, struct kv_gap *gaps, size_t count);
