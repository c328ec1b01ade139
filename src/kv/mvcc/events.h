/* events: reads past changes with their values, in bounded slices. Also on views. */
#pragma once

#include "kv/mvcc/list.h"
#include "kv/mvcc/interests.h"

struct kv_event_key;

struct kv_event_slice {
    bool with_pinned; /* in: include compacted events that a pin retains */
    /* In: the slice ends with the revision in which its events, and the work of finding them, reach
     * about this many bytes; 0: 1 MiB, which takes a few milliseconds. */
    size_t size;
    bool splits_early; /* in: the slice may end within a revision, soon after `size` */
    size_t work;       /* the work that was done, in the unit of `size` */
    struct kv_changes events;
    const struct kv_event_key *by_key; /* for kv_select_events(); freed with the events */
    struct kv_interests interests;     /* the interests that were read; freed with the events */
    /* Where the next slice starts. That is within a revision only if the revision is large. */
    struct kv_position next;
    uint64_t applied; /* the state's revision; set in any case */
};

/*
 * Reads the events of these keys from a position on, with range changes expanded. The interests may
 * overlap; the slice points to their keys. The caller zeroes the slice and frees its events.
 * ERROR_COMPACTED: the history starts later, at `next`.
 */
int kv_read_events(struct state *state, struct kv_position from,
                   const struct kv_interest *interests, size_t count,
                   struct kv_event_slice *result);
/* Sets bit i % 64 of selected[i / 64] for each event i with a key from `first` on and before `end`
 * (empty: no end). Returns their number. */
size_t kv_select_events(const struct kv_event_slice *slice, struct bytes first, struct bytes end,
                        uint64_t *selected);

struct kv_versions {
    struct kv_changes changes;
    uint64_t next, revision, compacted_revision; /* as in HistoryResponse */
};
/* Reads one page for a validated request. The caller frees versions->changes, also on failure. */
int kv_read_versions(struct state *state, const Raftkv__V1__HistoryRequest *request,
                     struct kv_versions *versions);
